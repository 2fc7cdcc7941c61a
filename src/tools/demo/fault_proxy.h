// Long links between sites, on loopback: what passes between two sites is late, and while their
// cable is cut it waits, as it would in the buffers of TCP. One thread carries all of it.
#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <list>
#include <map>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::cli {

class Wan {
 public:
  static constexpr int kAnySite = -1;

  // `delay`: each way.
  explicit Wan(Duration delay) : delay_(delay) {}
  ~Wan();
  Wan(const Wan&) = delete;
  Wan& operator=(const Wan&) = delete;

  // Before Start. A way from `port` to `target`, which is in the site `to`, for callers in `from`.
  Status Add(int from, int port, int to, int target);
  // A caller at a way for kAnySite that says this is in that site.
  void Recognise(std::string words, int site) { sites_.emplace(std::move(words), site); }
  void Start();

  // Any thread.
  void SetCut(int a, int b, bool cut);

 private:
  using Clock = std::chrono::steady_clock;
  struct Way {
    int from = 0;
    int to = 0;
    int listener = -1;
    int target = 0;
  };
  // One direction of a connection.
  struct Flow {
    int in = -1;
    int out = -1;
    std::deque<std::pair<Clock::time_point, std::string>> chunks;  // an empty one is the end
    bool read_to_end = false;
    bool blocked = false;  // `out` takes no more
  };
  struct Connection {
    int from = 0;
    int to = 0;
    std::array<Flow, 2> flows;
    bool over = false;
  };

  void Carry(const std::stop_token& stop);
  void Accept(const Way& way);
  void Read(Connection& connection, Flow& flow);
  // When there is more to write.
  Clock::time_point Write(Connection& connection, Flow& flow);

  const Duration delay_;
  std::vector<Way> ways_;
  std::map<std::string, int> sites_;
  std::list<Connection> connections_;
  std::mutex mutex_;
  std::set<std::pair<int, int>> cut_;  // under mutex_
  std::jthread thread_;
};

}  // namespace holdfast::cli
