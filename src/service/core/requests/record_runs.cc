#include "service/core/requests/record_runs.h"

#include <algorithm>

#include "common/base/archive.h"
#include "common/base/id.h"
#include "service/core/hash.h"

namespace holdfast::core {
namespace {

// A run has at least the average number of records divided by this, and at most that number
// multiplied by this. The bounds depend on where the run began, but they rarely decide its end, so
// the runs of two snapshots soon agree again.
constexpr std::size_t kLengthFactor = 8;

}  // namespace

void RunWriter::Add(const PackedRecord& record) {
  if (records_.empty() || record.tenant != last_tenant_) {
    const auto [found, is_new] =
        position_of_tenant_.try_emplace(record.tenant, static_cast<Slot>(run_principals_.size()));
    if (is_new) {
      run_principals_.push_back(principals_.at(record.tenant));
    }
    records_.push_back({found->second, record.body});
    last_tenant_ = record.tenant;
  } else {
    records_.push_back({records_.back().tenant, record.body});
  }
  const std::uint32_t average = saver_.records_per_extent();
  if (records_.size() >= average * kLengthFactor ||
      (records_.size() >= average / kLengthFactor && StampOfBody(record.body) % average == 0)) {
    EndRun(true);
  }
}

void RunWriter::Finish() {
  if (!records_.empty()) {
    EndRun(false);
  }
}

void RunWriter::EndRun(bool is_complete) {
  // The first run loses records as they expire, so no later snapshot could refer to it.
  if (is_complete && !is_first_run_) {
    saver_.AddExtent(Name(), [this] { return Encode(); });
  } else {
    saver_.AddEncoded(Encode());
  }
  is_first_run_ = false;
  records_.clear();
  run_principals_.clear();
  position_of_tenant_.clear();
}

std::string RunWriter::Encode() const {
  ByteWriter out;
  for (const PackedRecord& record : records_) {
    out.PutVarint(record.tenant);
    out.PutRaw(record.body.data(), record.body.size());
  }
  const std::string records = out.Take();
  ArchiveWriter{out}(run_principals_, records);
  return out.Take();
}

// The name covers every byte, because a recovery can continue a log differently in a directory that
// still has the old extents. A cryptographic hash of all records would take several times as long
// as the rest of a snapshot. A client cannot aim for a collision, because the name also covers the
// first and the last body in full, with their times in nanoseconds.
Id128 RunWriter::Name() const {
  std::uint64_t hash = 0;
  for (const PackedRecord& record : records_) {
    hash = Mix64(hash + Hash64(record.body, record.tenant));
  }
  ByteWriter summary;
  ArchiveWriter{summary}(run_principals_, std::uint64_t{records_.size()}, hash);
  summary.PutString(records_.front().body);
  summary.PutString(records_.back().body);
  return Hash128(summary.bytes());
}

}  // namespace holdfast::core
