// Real processes on loopback with a scratch folder, for the demonstration and the bench. They know
// of no account: their keys are made up, and their store is one of them.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "common/process/local_server.h"

namespace holdfast::orders {

using Words = std::vector<std::string>;
inline Words operator+(Words first, const Words& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

class Process {
 public:
  // The command gets `--listen`.
  Process(Words command, int port, std::string log)
      : command_(std::move(command)), port_(port), log_(std::move(log)) {}

  // Blocks until it listens, and calls `meanwhile` again and again.
  Status Start(
      const Words& more = {}, const std::function<void()>& meanwhile = [] {});
  void Kill() { running_.reset(); }

  int port() const { return port_; }
  pid_t pid() const { return running_->pid(); }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  std::string url() const { return "http://" + address(); }

 private:
  const Words command_;
  const int port_;
  const std::string log_;
  std::optional<bench::LocalServer> running_;
};

// Its end kills them and removes the folder.
class Stage {
 public:
  explicit Stage(bench::ScratchDirectory folder) : folder_(std::move(folder)) {}

  std::string PathOf(const std::string& name) const { return folder_.path() + '/' + name; }
  // `program` lies beside this one; empty: it is this one.
  Result<Process*> Start(const std::string& program, const Words& words);
  // With its tables. The options by which a service finds it.
  Result<Words> StartDynamoDb(const Words& faults);

 private:
  Words Command(const std::string& program) const;

  bench::ScratchDirectory folder_;
  std::list<Process> processes_;
};

// From the first call on, SIGINT and SIGTERM only make this an error, so that a stage is cleared.
Status Uninterrupted();

}  // namespace holdfast::orders
