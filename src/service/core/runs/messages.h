// The commands and outcomes with which a job under a lock runs only once in a period, or once for a
// key. docs/reference/semantics.md says what each command does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

inline constexpr std::size_t kRunKeyBytesMax = 256;

// Asks whether a job is done, and changes nothing. It is a command all the same, so that whatever
// would prevent the record refuses the job before it runs: the feature level, the caller's rights,
// the tenant's limit, or a full etcd.
struct CheckRun {
  static constexpr CommandFacts kFacts{.name = "check_run",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .takes_space = true};
  std::string resource;
  // With a period, this is empty or the key of the period in which the caller began to wait.
  std::string key = {};
  Duration remember{};
  Duration period{};  // 0 means that the caller has chosen the key.
  // The leader's wall clock, which the engine sets. Unlike the time of a batch it may fall.
  WallTime stamp{};

  const std::string* Subject() const { return &resource; }
};

// A nearly full etcd still takes this command, because its job has run already.
struct RecordRun {
  static constexpr CommandFacts kFacts{.name = "record_run",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kLease,
                                       .for_users = true};
  using Report = struct RunRecorded;
  std::string resource;
  Id128 lease_id{};
  std::string key;
  Duration remember{};

  const std::string* Subject() const { return &resource; }
};

struct RunDone {
  std::string key;
  std::string owner;
  Token token = 0;
  WallTime succeeded_at{};  // For display only.

  static bool Succeeded() { return true; }
};

struct RunDue {
  std::string key;
  Duration remember{};

  static bool Succeeded() { return true; }
};

struct RunRecorded {
  bool recorded = false;
  Cause cause = Cause::kNone;

  bool Succeeded() const { return recorded; }
};

Status Check(const CheckRun& command);
Status Check(const RecordRun& command);

struct RunMessages {
  static constexpr std::uint32_t kPart = 8;
  static constexpr std::uint32_t kFirstLevel = 6;
  using Commands = Tagged<Tag<2049, CheckRun>, Tag<2050, RecordRun>>;
  using Outcomes = Tagged<Tag<2049, RunDone>, Tag<2050, RunDue>, Tag<2051, RunRecorded>>;
  using Queries = Tagged<>;
  using Views = Tagged<>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
