// Stores the final records of a namespace in runs, most of which are extents of the snapshot.
//
// Within the bounds of its length, a run ends with a record whose stamp has a certain value. The
// runs therefore depend only on the state, and usually only the first and the last of them change
// between two snapshots. Format: docs/internals/formats/state.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/requests/packed_records.h"
#include "service/core/saver.h"

namespace holdfast::core {

class RunWriter {
 public:
  // Both must outlive the writer.
  RunWriter(Saver& saver, const Namespaces::Principals& principals)
      : saver_(saver), principals_(principals) {}

  // Call this with the records from the oldest to the newest. Each body must stay valid until
  // Finish returns.
  void Add(const PackedRecord& record);
  void Finish();

 private:
  void EndRun(bool is_complete);
  std::string Encode() const;
  Id128 Name() const;

  Saver& saver_;
  const Namespaces::Principals& principals_;
  bool is_first_run_ = true;
  Slot last_tenant_ = kNoSlot;
  // The records of the current run, in which `tenant` is a position in `run_principals_`.
  std::vector<PackedRecord> records_;
  std::vector<std::string> run_principals_;
  absl::flat_hash_map<Slot, Slot> position_of_tenant_;
};

}  // namespace holdfast::core
