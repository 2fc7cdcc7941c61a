// The faults of machines in a simulated run. A disk is lost only while its clusters can bear that,
// because no command could prevent the rest.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "admin/testing/workload.h"

namespace holdfast::admin {

// What an administrator has to deal with.
struct Disaster {
  enum class Kind : std::uint8_t { kRegionRestored, kRegionLost };

  Kind kind = Kind::kRegionRestored;
  std::string region;
};

// Not thread-safe.
class Faults {
 public:
  // The arguments must outlive the object.
  Faults(ModelWorld& world, Workload& workload) : world_(world), workload_(workload) {}

  // Call it in each tick. A disaster waits until the administrators are `idle`, because they could
  // not know what to do otherwise.
  std::optional<Disaster> Inject(bool are_idle);
  bool awaits_disaster() const { return awaits_disaster_; }
  // Whether a machine that was restored beside a quorum has yet to rejoin it.
  bool HasVoidRestore(const std::string& cluster) const { return void_restore_ == cluster; }

  // Stops and wipes all machines that the region has ever had.
  void Decommission(const std::string& region);

 private:
  void InjectIntoMachine();
  std::optional<Disaster> InjectDisaster();
  bool MayLoseDisk(const std::string& machine) const;
  // Switches off the machines that have left, and returns the oldest of the others.
  std::string StopFormerMachines(const std::string& cluster);
  void RestoreOnWipedMachine(const std::string& cluster, const std::string& machine);
  std::optional<Disaster> RestoreRegion(const std::string& region);
  Disaster LoseRegion(const std::string& region);

  ModelWorld& world_;
  Workload& workload_;
  std::set<std::string> down_;
  std::optional<std::string> void_restore_;
  bool awaits_disaster_ = false;
};

}  // namespace holdfast::admin
