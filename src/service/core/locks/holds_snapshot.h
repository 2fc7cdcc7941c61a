// Saves, loads and recounts the leases and lock-delays of Holds.
// The format is in docs/internals/formats/state.md.
#pragma once

#include <string>
#include <vector>

#include "common/base/archive.h"
#include "service/core/locks/holds.h"

namespace holdfast::core {

class HoldsSnapshot {
 public:
  // Writes the fields of a resource that follow its name, up to its waiters.
  static void Save(const Holds& holds, const Resource& resource, ArchiveWriter& out);
  // Reads these fields into a new resource. It fails the reader if they contradict each other.
  static void Load(Holds& holds, Slot resource, ArchiveReader& reader, Timers& timers);
  // Appends a loaded lease to the holds of its session. Returns false if the lease is kNoSlot, is
  // on another session, or is in the list already.
  static bool LinkToSession(Holds& holds, Slot lease, Slot session);
  // Call this once, after all resources have been loaded.
  static void SortByAge(Holds& holds);

  // Returns the first thing that is wrong, or an empty string. `all` has every resource. Slow.
  static std::string FindInconsistency(const Holds& holds, const std::vector<Slot>& all,
                                       const Timers& timers, const EpochFloors& floors);

 private:
  static void SaveLease(const Holds& holds, const Lease& lease, ArchiveWriter& out);
  static Slot LoadLease(Holds& holds, Slot resource, ArchiveReader& reader, Timers& timers);
  static void LoadShared(Holds& holds, Slot resource, ArchiveReader& reader, Timers& timers);
  static std::string CheckLease(const Holds& holds, Slot slot, const Timers& timers,
                                const EpochFloors& floors);
  static std::string CheckResource(const Holds& holds, Slot slot, const Timers& timers);
};

}  // namespace holdfast::core
