// The commands and outcomes with which a job under a lock runs only once in a period, or once for a
// key. docs/reference/semantics.md says what each command does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

inline constexpr std::size_t kRunKeyBytesMax = 256;
inline constexpr Duration kRunRememberMax = 3650 * Seconds(86'400);

// The first feature level whose messages have calendar periods and a job's last success.
inline constexpr std::uint32_t kCalendarLevel = 7;

// Schedulers start jobs at whole minutes, each by its own clock. Periods therefore change half a
// minute earlier, which is as far from those starts as possible.
inline constexpr Duration kPeriodLead = Seconds(30);

// Returns how early a period of a fixed length begins.
Duration LeadOfPeriod(Duration period);
// Returns the nominal start of the period that `time` belongs to, which the lead puts after `time`
// if that is just before a boundary.
WallTime StartOfPeriod(WallTime time, Duration period);

enum class Calendar : std::uint8_t { kNone, kDay, kWeek, kMonth };
constexpr bool EnumInRange(Calendar calendar) {
  return calendar <= Calendar::kMonth;
}

// Asks about the period in which a call began. The leader resolves this with its own clock and zone
// files (engine/period_checks.h), so it is never in the log.
struct CallPeriod {
  Duration elapsed{};  // Since the call began.
  Calendar calendar = Calendar::kNone;
  std::string time_zone = {};
};

// Asks whether a job is done, and changes nothing. It is a command all the same, so that whatever
// would prevent the record refuses the job before it runs: the caller's rights,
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
  // The leader's wall clock, which the engine sets. It may fall.
  WallTime stamp{};
  std::optional<CallPeriod> call = {};

  bool HasCalendar() const { return call.has_value() && call->calendar != Calendar::kNone; }
  std::uint32_t AddedFieldsLevel() const { return call.has_value() ? kCalendarLevel : 0; }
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

struct ForgetRun {
  static constexpr CommandFacts kFacts{
      .name = "forget_run", .at_agent = AtAgent::kForward, .caller_holds = Held::kNothing};
  std::string resource;
  std::string key;
  std::string reason = {};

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
  // The engine adds this to the response for a CallPeriod. With 0, the run is missed.
  std::optional<Duration> time_left = {};

  bool IsMissed() const { return time_left == Duration{}; }
  std::uint32_t AddedFieldsLevel() const { return time_left.has_value() ? kCalendarLevel : 0; }
  static bool Succeeded() { return true; }
};

struct RunRecorded {
  bool recorded = false;
  Cause cause = Cause::kNone;

  bool Succeeded() const { return recorded; }
};

struct RunForgotten {
  bool forgotten = false;

  bool Succeeded() const { return forgotten; }
};

struct ListRuns {
  static constexpr QueryFacts kFacts{.name = "list_runs", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string prefix = {};
  bool last_only = false;
  std::uint32_t page_size = 0;  // 0 means 100.
  std::string from = {};        // The `next` of the previous page.

  const std::string* Subject() const { return &prefix; }
};

struct RunView {
  std::string resource;
  RunDone run;
  Duration remaining{};  // It is 0 for a last success that has expired.
};

struct RunsView {
  std::vector<RunView> runs;  // By lock, and the oldest first.
  std::string next;           // The number and the lock of the next record, as NUMBER@LOCK.
};

// A record on its way to another region's log.
struct CopiedRun {
  std::uint64_t number = 0;  // Its position among the records of the log that it comes from.
  std::string name_space;
  std::string resource;
  std::string principal;  // Whose limit it counts against. It is empty if the record has expired.
  Id128 lease_id{};
  RunDone run;
  Duration remaining{};  // It is 0 for a last success that has expired.
};

Error NoRecordError(const std::string& resource, const std::string& key);

Status Check(const CheckRun& command);
Status Check(const RecordRun& command);
Status Check(const ForgetRun& command);
Status Check(const ListRuns& query);
Status CheckCopiedRun(const CopiedRun& record);

struct RunMessages {
  static constexpr std::uint32_t kPart = 8;
  static constexpr std::uint32_t kFirstLevel = 6;
  using Commands = Tagged<Tag<2049, CheckRun>, Tag<2050, RecordRun>, Tag<2051, ForgetRun>>;
  using Outcomes = Tagged<Tag<2049, RunDone>, Tag<2050, RunDue>, Tag<2051, RunRecorded>,
                          Tag<2052, RunForgotten>>;
  using Queries = Tagged<Tag<2049, ListRuns>>;
  using Views = Tagged<Tag<2049, RunsView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
