// A seeded simulation of cron on several machines, with failures, overruns and outages. It runs the
// real core, the leader's choice of periods and the client's rules. The oracle is the crontab: it
// computes each run's key with the C library's time zones, and never reads Holdfast's records.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/library/run_call.h"
#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/engine/period_checks.h"

namespace holdfast {
namespace {

using client::Calendar;

constexpr std::int64_t kMinute = 60;
constexpr std::int64_t kHour = 3600;
constexpr std::int64_t kDay = 86'400;
constexpr std::int64_t kNewYear = 1'924'992'000;  // 2031-01-01T00:00:00Z
constexpr std::int64_t kTtl = 5 * kMinute;
constexpr int kMachines = 3;

struct CrontabLine {
  const char* lock;
  const char* zone;
  const char* pattern;  // For strftime. The job starts when the text becomes `from` or later.
  const char* from;
  const char* key;  // For strftime too.
  std::int64_t length;
  Calendar calendar = Calendar::kNone;
};

// Santiago skips and repeats the hour around midnight, New York skips 02:30, and Lord Howe moves
// its clocks by half an hour.
constexpr CrontabLine kCrontab[] = {
    {"london", "Europe/London", "%H%M", "0000", "%F", kDay, Calendar::kDay},
    {"santiago", "America/Santiago", "%H%M", "0000", "%F", kDay, Calendar::kDay},
    {"new-york", "America/New_York", "%H%M", "0230", "%F", kDay, Calendar::kDay},
    {"lord-howe", "Australia/Lord_Howe", "%H%M", "2359", "%F", kDay, Calendar::kDay},
    {"tokyo", "Asia/Tokyo", "%u", "7", "%G-W%V", 7 * kDay, Calendar::kWeek},
    {"kolkata", "Asia/Kolkata", "%d", "01", "%Y-%m", 31 * kDay, Calendar::kMonth},
    {"late", "UTC", "%H%M", "2350", "%FT00:00:00Z/PT86400S", kDay},
    {"hourly", "UTC", "%M", "00", "%FT%H:00:00Z/PT3600S", kHour},
};

struct ScheduledRun {
  const CrontabLine* line;
  std::int64_t at;
  std::string key;
  bool has_succeeded = false;
  bool was_recorded = false;  // A caller was told so.
  int callers_ended = 0;
};

std::string FormatLocal(const char* pattern, std::time_t time) {
  std::tm local{};
  std::string text(64, '\0');
  text.resize(std::strftime(text.data(), text.size(), pattern, localtime_r(&time, &local)));
  return text;
}

// Like cron, this looks at the local time once a minute, and makes up for a time that was skipped.
std::vector<ScheduledRun> ReadCrontab(std::int64_t begin, std::int64_t end) {
  std::vector<ScheduledRun> runs;
  for (const CrontabLine& line : kCrontab) {
    setenv("TZ", line.zone, 1);  // NOLINT(concurrency-mt-unsafe): one thread
    tzset();
    std::string last_key = FormatLocal(line.key, begin);
    for (std::int64_t time = begin; time < end; time += kMinute) {
      std::string key = FormatLocal(line.key, time);
      if (key > last_key && FormatLocal(line.pattern, time) >= line.from) {
        runs.push_back({&line, time, key});
        last_key = std::move(key);
      }
    }
  }
  return runs;
}

class CronSimulation {
 public:
  CronSimulation(std::uint64_t seed, std::int64_t begin, std::int64_t days)
      : random_(seed), now_(begin), runs_(ReadCrontab(begin, begin + days * kDay)) {
    for (ScheduledRun& run : runs_) {
      for (int machine = 0; machine < kMachines; ++machine) {
        // Each machine's clock is wrong by up to 20 s.
        due_.emplace(run.at + Below(41) - 20, std::make_shared<Caller>(Caller{&run}));
      }
    }
  }

  // Returns the first violation, or an empty text.
  std::string Run() {
    for (; !due_.empty() && violation_.empty(); ++now_) {
      if (now_ % kMinute == 0) {
        InjectOutage();
      }
      if (IsUp()) {
        Apply({});
      }
      while (!due_.empty() && due_.begin()->first <= now_) {
        const auto caller = due_.extract(due_.begin()).mapped();
        if (const std::int64_t pause = Step(*caller); pause > 0) {
          due_.emplace(now_ + pause, caller);
        }
      }
    }
    for (const ScheduledRun& run : runs_) {
      Require(run.callers_ended == kMachines, run, "has a caller that never ended");
      ++counts_[run.has_succeeded ? "runs that succeeded" : "runs that all callers reported"];
    }
    return violation_;
  }

  const std::map<std::string, int>& counts() const { return counts_; }

 private:
  struct Caller {
    ScheduledRun* run;
    std::optional<client::RunCall> call = {};
    bool is_due = false;
    Id128 lease_id{};
    std::int64_t held_until = 0;
    std::int64_t ends_at = 0;  // It is 0 until the job starts.
    bool succeeds = false;
  };

  std::int64_t Below(std::int64_t limit) {
    return static_cast<std::int64_t>(random_() % static_cast<std::uint64_t>(limit));
  }
  bool IsUp() const { return now_ >= outage_ends_; }
  BootTime Now() const { return BootTime(Seconds(now_)); }

  void Require(bool condition, const ScheduledRun& run, const std::string& otherwise) {
    if (!condition && violation_.empty()) {
      violation_ = std::string(run.line->lock) + " of " + run.key + " " + otherwise;
    }
  }

  // Afterwards another leader, with its own clock, continues from a snapshot.
  void InjectOutage() {
    if (!IsUp() || Below(3 * kDay / kMinute) != 0) {
      return;
    }
    const std::int64_t longest = Below(10) == 0 ? 3 * kDay : 4 * kHour;
    outage_ends_ = now_ + Below(longest);
    leader_skew_ = Below(11) - 5;
    std::string snapshot;
    machine_->Save([&](std::string_view piece) { snapshot += piece; });
    machine_ = core::Machine::Load(snapshot).value();
    EXPECT_EQ(machine_->FindInconsistency(), "");
    ++counts_["outages"];
  }

  // Without a command, a second passes.
  void Apply(std::optional<core::CommandBody> body) {
    batch_.commands.clear();
    ++batch_.index;
    batch_.epoch = 1;
    if (!body.has_value()) {
      batch_.time += Seconds(1);
      return machine_->Apply(batch_, applied_);
    }
    batch_.wall = WallTime(Seconds(now_ + leader_skew_));
    if (auto* check = std::get_if<core::CheckRun>(&*body)) {
      check->stamp = batch_.wall;
    }
    batch_.commands.push_back({"cron", "default", std::move(*body)});
    EXPECT_TRUE(machine_->Admit(batch_.commands[0]).ok());
    period_checks_.Resolve(batch_);
    machine_->Apply(batch_, applied_);
    period_checks_.AddTimeLeft(applied_.outcomes);
  }
  const core::Outcome& Send(core::CommandBody body) {
    Apply(std::move(body));
    return applied_.outcomes[0];
  }

  // These return the pause before the caller's next step, or 0 if it has ended.
  std::int64_t Step(Caller& caller) {
    const CrontabLine& line = *caller.run->line;
    if (!caller.call.has_value()) {
      caller.call.emplace(line.calendar == Calendar::kNone
                              ? client::Once{Seconds(line.length)}
                              : client::Once{.calendar = line.calendar, .time_zone = line.zone},
                          std::nullopt, Now());
    }
    if (caller.ends_at != 0) {
      return Work(caller);
    }
    Require(now_ - caller.run->at <= 2 * line.length + kHour, *caller.run,
            "still has a waiting caller after two periods");
    if (caller.call->WaitLeft(Now()) == Duration{}) {
      return Exit(caller, "callers that missed their run");
    }
    const std::int64_t pause = 1 + Below(std::min(line.length / 10, 10 * kMinute));
    if (!IsUp()) {
      return std::min(pause, kMinute);
    }
    if (!caller.is_due) {
      counts_["first checks in a later period"] += IsInLaterPeriod(caller) ? 1 : 0;
      return Check(caller) ? 1 : 0;
    }
    if (!Lock(caller)) {
      return pause;
    }
    return Check(caller) ? Start(caller) : 0;
  }

  bool IsInLaterPeriod(const Caller& caller) const {
    const CrontabLine& line = *caller.run->line;
    return line.calendar == Calendar::kNone && now_ / line.length > caller.run->at / line.length;
  }

  bool Check(Caller& caller) {
    const client::Once& once = caller.call->once();
    core::CheckRun check{caller.run->line->lock, once.key, once.remember, once.period};
    if (once.key.empty()) {
      check.call = {caller.call->Elapsed(Now()), static_cast<core::Calendar>(once.calendar),
                    once.time_zone};
    }
    const auto* found = std::get_if<core::RunDue>(&Send(check));
    if (found == nullptr) {
      Require(caller.run->has_succeeded, *caller.run, "was skipped with exit code 0");
      return Exit(caller, "callers that found the job done") != 0;
    }
    client::DueRun due{found->key, found->remember};
    if (found->time_left.has_value()) {
      due.missed_at = Now() + *found->time_left;
    }
    caller.call->RecordDue(due);
    caller.is_due = true;
    return !caller.call->IsMissed(Now()) || Exit(caller, "callers that missed their run") != 0;
  }

  bool Lock(Caller& caller) {
    core::Acquire acquire;
    acquire.resource = caller.run->line->lock;
    acquire.request_id = std::to_string(batch_.index);
    acquire.lease_id = Hash128(acquire.request_id);
    acquire.ttl = Seconds(kTtl);
    if (!std::holds_alternative<core::Granted>(Send(acquire))) {
      return false;
    }
    caller.lease_id = acquire.lease_id;
    caller.held_until = now_ + kTtl;
    return true;
  }

  std::int64_t Start(Caller& caller) {
    const std::string& key = caller.call->once().key;
    Require(key == caller.run->key, *caller.run, "ran under the key " + key);
    Require(!caller.run->was_recorded, *caller.run, "ran again after its success was recorded");
    counts_["starts in a later period"] += IsInLaterPeriod(caller) ? 1 : 0;
    const std::int64_t longest = Below(12) == 0 ? 3 * caller.run->line->length : 20 * kMinute;
    caller.ends_at = now_ + 1 + Below(std::min(longest, 10 * kDay));
    caller.succeeds = Below(4) != 0;
    return 1;
  }

  std::int64_t Work(Caller& caller) {
    const char* lock = caller.run->line->lock;
    if (now_ >= caller.held_until || Below(3000) == 0) {
      caller.lease_id = {};  // It is left to expire.
      return Exit(caller, "jobs that lost the lock or their machine");
    }
    if (now_ < caller.ends_at) {
      if (IsUp() && core::Succeeded(Send(core::Renew{lock, caller.lease_id}))) {
        caller.held_until = now_ + kTtl;
      }
      return std::min(kMinute, caller.ends_at - now_);
    }
    if (!caller.succeeds) {
      return Exit(caller, "jobs that failed");
    }
    caller.run->has_succeeded = true;
    const client::Once& once = caller.call->once();
    const Duration remember = std::max(once.remember, 2 * once.period);
    caller.run->was_recorded =
        IsUp() && core::Succeeded(Send(core::RecordRun{lock, caller.lease_id, once.key, remember}));
    return Exit(caller, caller.run->was_recorded ? "jobs that were recorded"
                                                 : "jobs that were not recorded");
  }

  std::int64_t Exit(Caller& caller, const char* how) {
    if (IsUp() && !IsZero(caller.lease_id)) {
      Send(core::Release{caller.run->line->lock, caller.lease_id});
    }
    ++caller.run->callers_ended;
    ++counts_[how];
    return 0;
  }

  std::mt19937_64 random_;
  std::int64_t now_;
  std::vector<ScheduledRun> runs_;
  std::multimap<std::int64_t, std::shared_ptr<Caller>> due_;
  std::int64_t outage_ends_ = 0;
  std::int64_t leader_skew_ = 0;
  std::unique_ptr<core::Machine> machine_ = std::make_unique<core::Machine>(core::kFeatureLevelMax);
  engine::PeriodChecks period_checks_{engine::LoadTimeZone};
  core::Batch batch_;
  core::Applied applied_;
  std::map<std::string, int> counts_;
  std::string violation_;
};

// --gtest_random_seed chooses another seed.
TEST(CronYear, EachScheduledRunSucceedsUnderItsOwnKeyOrIsReported) {
  CronSimulation simulation(static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed)), kNewYear, 365);
  ASSERT_EQ(simulation.Run(), "");
  const std::map<std::string, int>& counts = simulation.counts();
  for (const auto& [what, count] : counts) {
    std::printf("%6d %s\n", count, what.c_str());
  }
  for (const char* what : {"outages", "first checks in a later period", "starts in a later period",
                           "callers that missed their run", "jobs that failed",
                           "jobs that lost the lock or their machine"}) {
    EXPECT_GT(counts.at(what), 10) << what;
  }
  EXPECT_GT(counts.at("runs that succeeded"), 4 * counts.at("runs that all callers reported"));
}

TEST(CronYear, PlantedBugsAreFound) {
  for (const Bug bug :
       {Bug::kTakeoverUsesNextPeriod, Bug::kOutageShiftsPeriod, Bug::kCalendarDayInUtc,
        Bug::kCallerOutwaitsRecord, Bug::kPeriodChangesOnTheHour}) {
    const PlantBug planted(bug);
    const std::string violation = CronSimulation(1, kNewYear + 80 * kDay, 30).Run();
    EXPECT_NE(violation, "") << static_cast<int>(bug);
    std::printf("%s\n", violation.c_str());
  }
}

}  // namespace
}  // namespace holdfast
