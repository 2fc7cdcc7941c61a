// Decides what the supervisor of etcd's leader does for the whole cluster: it stores the list of
// machines, removes the members of machines that have left, and gives space back. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/observation.h"

namespace holdfast::cluster {

struct MaintenanceOptions {
  std::uint64_t quota_bytes = 0;
  Duration defragment_after{};  // How long a file must have been mostly unused.
  bool follow_configured = false;
};

struct MaintenanceStep {
  enum class Kind : std::uint8_t {
    kNone,
    kStoreMachines,
    kRemoveMember,
    kMoveLeader,  // To `member`.
    kDeleteNodeRecord,
    kCompact,
    kDefragment,
    kClearAlarm,
  };

  Kind kind = Kind::kNone;
  Member member = {};
  Machines machines = {};
  std::string node = {};
};

// Not thread-safe.
class Maintenance {
 public:
  // How long all members must have been healthy before each step that gives space back.
  static constexpr Duration kHealthyTime = Seconds(5);
  // etcd allows one learner, so one whose machine is gone would keep all others out.
  static constexpr Duration kLearnerTimeout = Seconds(60);
  // A member whose successor has not started yet may be down for this long, as for a reboot.
  static constexpr Duration kRebootTime = Seconds(300);

  explicit Maintenance(const MaintenanceOptions& options) : options_(options) {}

  // `own` is this machine's report. The step is kNone unless its member leads etcd.
  MaintenanceStep Plan(const Report& own, const Observation& seen, BootTime now);

 private:
  void Track(const Observation& seen, BootTime now);
  MaintenanceStep PlanMachines(const Report& own, const Observation& seen, BootTime now) const;
  MaintenanceStep PlanRemoval(const Report& own, const Observation& seen, BootTime now) const;
  MaintenanceStep PlanAlarm(const Report& own, const Observation& seen, BootTime now);
  // Chooses one of the members for which `is_worthwhile` is true.
  template <typename Predicate>
  MaintenanceStep PlanDefragment(const Report& own, const Observation& seen, BootTime now,
                                 Predicate is_worthwhile);

  MaintenanceOptions options_;
  std::optional<BootTime> healthy_since_;
  std::optional<BootTime> compacted_at_;
  std::map<std::uint64_t, BootTime> wasteful_since_;  // The keys of these maps are member IDs.
  std::map<std::uint64_t, BootTime> silent_since_;
  std::map<std::uint64_t, BootTime> unhealthy_since_;
};

// Whether the reports show a quorum. That can lag a round behind the first report with a view.
bool AreMostVotersHealthy(const Observation& seen);

// Fails unless the cluster keeps its quorum and enough whole copies (I15) without this member.
Status CheckRemoval(const Observation& seen, const Member& member);
// Checks the same for all members that `machines` does not list.
Status CheckResize(const Observation& seen, const Machines& machines);

}  // namespace holdfast::cluster
