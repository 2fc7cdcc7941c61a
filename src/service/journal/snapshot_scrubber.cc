#include "service/journal/snapshot_scrubber.h"

#include <set>

#include "common/base/status_macros.h"
#include "service/journal/layout.h"

namespace holdfast::journal {
namespace {

constexpr std::uint64_t kBytesPerStep = std::uint64_t{1} << 20U;
// The pause after a pass is this many times as long as the pass.
constexpr int kRestFactor = 9;

}  // namespace

Status SnapshotScrubber::Step(std::uint64_t newest, BootTime now) {
  if (newest == 0 || now < next_at_) {
    return {};
  }
  const Status read = ReadSome(newest);
  if (!read.ok()) {
    pass_.reset();
  }
  ++steps_;
  next_at_ = now + kStepInterval * (pass_ ? 1 : 1 + kRestFactor * std::exchange(steps_, 0));
  // A process that is out of file descriptors cannot open anything, which says nothing of the disk.
  return read.ok() || !files_.List(directory_).ok() ? Status() : read;
}

Status SnapshotScrubber::ReadSome(std::uint64_t newest) {
  if (!pass_.has_value()) {
    files_.DropFromCache(PathIn(directory_, SnapshotName(newest)));
    HF_ASSIGN_OR_RETURN(SnapshotReader opened, SnapshotReader::Open(files_, directory_, newest));
    pass_.emplace(std::move(opened));
  }
  for (std::uint64_t bytes = 0; bytes < kBytesPerStep;) {
    const Result<SnapshotReader::Part> part = pass_->NextPart();
    if (!part.ok() && pass_->header().index == newest) {
      return part.error();
    }
    if (!part.ok() || part->IsEnd()) {
      pass_.reset();
      return {};
    }
    HF_ASSIGN_OR_RETURN(const std::uint64_t size,
                        part->extent ? CheckExtent(*part->extent, newest) : part->bytes.size());
    bytes += size;
  }
  return {};
}

// An extent that the newest snapshot does not need may have been removed since the pass began.
Result<std::uint64_t> SnapshotScrubber::CheckExtent(const Id128& name, std::uint64_t newest) {
  Result<std::uint64_t> checked = ExtentStore(files_, directory_).CheckCopies(name);
  if (checked.ok()) {
    return checked;
  }
  std::set<Id128> needed;
  HF_ASSIGN_OR_RETURN(SnapshotReader reader, SnapshotReader::Open(files_, directory_, newest));
  HF_RETURN_IF_ERROR(reader.ReadExtentNames(needed));
  return needed.contains(name) ? checked : kBytesPerStep;
}

}  // namespace holdfast::journal
