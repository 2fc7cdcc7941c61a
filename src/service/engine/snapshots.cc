#include "service/engine/snapshots.h"

#include <algorithm>
#include <memory>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/core/limits.h"

namespace holdfast::engine {
namespace {

constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20U;

Result<journal::SnapshotHeader> TryToWriteSnapshot(journal::SnapshotStore& store,
                                                   const journal::SnapshotHeader& header,
                                                   const core::StateImage& state,
                                                   const SnapshotOptions& options) {
  const bool incremental = state.feature_level >= core::kCompactStorageLevel;
  HF_ASSIGN_OR_RETURN(const std::unique_ptr<journal::SnapshotWriter> begun,
                      store.Begin(header, {incremental, options.extent_copies}));
  journal::SnapshotWriter& writer = *begun;
  Status done;
  std::uint64_t checked_at = 0;
  const auto step = [&](const auto& write) {
    if (!done.ok()) {
      return;
    }
    done = write();
    if (done.ok() && options.should_continue && writer.disk_bytes() - checked_at >= kMebibyte) {
      checked_at = writer.disk_bytes();
      done = options.should_continue() ? Status() : UnavailableError("the snapshot was given up");
    }
  };
  const core::Saver::Sink sink = [&](std::string_view piece) {
    step([&] { return writer.Write(piece); });
  };
  core::Saver::Extents extents{.records = options.records_per_extent};
  if (incremental) {
    extents.sink = [&](const Id128& name, const core::Saver::Encoder& encode) {
      step([&] { return writer.WriteExtent(name, encode); });
    };
  }
  core::Saver saver(sink, std::move(extents));
  state.write(saver);
  HF_RETURN_IF_ERROR(done);
  HF_RETURN_IF_ERROR(writer.Finish());
  return writer.header();
}

}  // namespace

std::uint64_t IncrementalSnapshotInterval(std::uint64_t limit,
                                          const journal::SnapshotHeader& last) {
  const std::uint64_t work = (last.payload_bytes - last.extent_bytes) / 2 + last.extent_bytes / 64;
  return std::min(limit, std::max({8 * kMebibyte, limit / 32, work}));
}

Result<journal::SnapshotHeader> WriteSnapshot(journal::SnapshotStore& store,
                                              const journal::SnapshotHeader& header,
                                              const core::StateImage& state,
                                              const SnapshotOptions& options) {
  Result<journal::SnapshotHeader> written = TryToWriteSnapshot(store, header, state, options);
  if (!written.ok()) {
    // The disk may be full, and the log needs the space. The first error is the one to report.
    [[maybe_unused]] const Status removed = store.RemoveUnusedExtents();
  }
  return written;
}

}  // namespace holdfast::engine
