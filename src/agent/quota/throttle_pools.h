// Sees to it that the pools of CL.THROTTLE are there, and as large as its commands say. No I/O, no
// clock: what it wants from the service it gives out as calls. One thread.
//
// Programs may disagree about the limit of a key, for good or while a new version of one is rolled
// out. So a pool changes only when nobody has sent what it has now for a while.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/pools.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class ThrottlePools {
 public:
  static constexpr std::size_t kPoolsMax = 10'000;
  // How long a command waits for the first lease of its pool.
  static constexpr Duration kPatience = Seconds(1);
  // How long after the last command with the limit that it has a pool may get another one.
  static constexpr Duration kChangeAfter = Seconds(5);

  struct Options {
    std::vector<std::string> regions;  // of the pools that it makes; empty: it makes none
    std::string region;                // of the agent, for the message that says what to type
  };

  explicit ThrottlePools(Options options) : options_(std::move(options)) {}

  struct Standing {
    bool exists = false;  // tokens may be taken from it
    bool is_new = false;  // if it does not exist, or has no lease: ask again soon
  };
  // To be asked before each command. An error if the pool is not there and cannot be made.
  Result<Standing> Look(const std::string& pool, const QuotaSize& limit, BootTime now);
  // There should be a lease of it, and is none: maybe somebody has deleted it.
  void Missed(const std::string& pool, BootTime now);

  // To be made now. Each must be answered by one of the functions below.
  struct Call {
    std::string pool;
    std::optional<client::PoolSpec> set;  // nothing: describe it
  };
  std::vector<Call> TakeCalls() { return std::exchange(calls_, {}); }
  void OnDescribed(const std::string& pool, const Result<client::Pool>& answer, BootTime now);
  void OnSet(const std::string& pool, const Result<client::SetPoolResult>& answer, BootTime now);

 private:
  struct Entry {
    QuotaSize wanted;            // by the latest command
    QuotaSize limit;             // that it has, as far as is known here
    QuotaSize setting;           // that it gets by the call that is on its way
    BootTime limit_wanted_at{};  // by the latest command that agreed
    bool exists = false;
    bool is_asked = false;  // a call is on its way
    BootTime ask_again_at{};
    BootTime new_until{};
    std::optional<Error> refusal;
  };

  void Ask(const std::string& pool, Entry& entry, BootTime now);
  void Refused(Entry& entry, const Error& error, BootTime now);
  void Found(Entry& entry, const QuotaSize& limit, BootTime now);
  bool AddRegions(client::PoolSpec& spec) const;
  Error NoPool(const std::string& pool, const QuotaSize& limit) const;
  bool MakeRoom(BootTime now);

  const Options options_;
  std::map<std::string, Entry, std::less<>> entries_;
  std::vector<Call> calls_;
  BootTime make_room_at_{};
};

}  // namespace holdfast::agent
