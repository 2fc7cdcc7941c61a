#include "service/journal/inspect.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "service/journal/layout.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::journal {
namespace {

void InspectIdentity(storage::FileSystem& files, const std::string& directory,
                     DirectoryReport& report) {
  if (files.Exists(PathIn(directory, kLogIdName))) {
    report.of_node = true;  // its log is in etcd
    return;
  }
  auto identity = LoadIdentity(files, directory);
  if (!identity.ok()) {
    report.identity_error = identity.error();
    return;
  }
  if (Status usable = CheckUsable(files, directory, *identity); !usable.ok()) {
    report.identity_error = usable.error();
  }
  report.identity = *identity;
}

Status InspectSnapshots(storage::FileSystem& files, const std::string& directory,
                        DirectoryReport& report, SnapshotHeader& newest) {
  SnapshotStore store(files, directory);
  const auto indexes = store.List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  for (const std::uint64_t index : *indexes) {
    auto snapshot = store.Load(index);
    SnapshotReport found;
    found.file = SnapshotName(index);
    found.index = index;
    if (snapshot.ok()) {
      found.payload_bytes = snapshot->header.payload_bytes;
      newest = snapshot->header;
      if (const Status copies = store.CheckExtentCopies(index); !copies.ok()) {
        found.error = copies.error();
      }
    } else if (snapshot.error().code == ErrorCode::kNotFound) {
      continue;  // a running server has removed it meanwhile
    } else {
      found.error = snapshot.error();
    }
    report.snapshots.push_back(std::move(found));
  }
  return {};
}

Result<DirectoryReport> InspectOnce(storage::FileSystem& files, const std::string& directory,
                                    const EntryVisitor& visit) {
  DirectoryReport report;
  InspectIdentity(files, directory, report);
  // The segments come first, because a server may trim them while the snapshots are read.
  const auto segments = OpenSegments(files, directory);
  if (!segments.ok()) {
    return segments.error();
  }
  SnapshotHeader snapshot;
  if (Status listed = InspectSnapshots(files, directory, report, snapshot); !listed.ok()) {
    return listed.error();
  }
  if (report.of_node) {
    report.last_index = snapshot.index;
    return report;
  }
  std::optional<Id128> log_id;
  if (report.identity.has_value()) {
    log_id = report.identity->log_id;
  }
  SnapshotFit fit(snapshot);
  auto log = WalkSegments(*segments, log_id, [&](const WalkedEntry& walked) {
    fit.Visit(walked.entry);
    report.first_index = report.entries++ == 0 ? walked.entry.index : report.first_index;
    report.last_index = walked.entry.index;
    if (visit) {
      visit(walked);
    }
  });
  if (!log.ok()) {
    return log.error();
  }
  report.log = std::move(*log);
  if (report.log.damage.empty()) {
    if (Status fits = fit.Check(directory, report.log); !fits.ok()) {
      report.gap = fits.error().message;
    }
  }
  return report;
}

}  // namespace

bool DirectoryReport::Sound() const {
  const bool snapshots_load =
      std::none_of(snapshots.begin(), snapshots.end(),
                   [](const SnapshotReport& snapshot) { return snapshot.error.has_value(); });
  return !identity_error.has_value() && log.damage.empty() && gap.empty() && snapshots_load;
}

Result<DirectoryReport> InspectDirectory(storage::FileSystem& files, const std::string& directory,
                                         const EntryVisitor& visit) {
  // A server may be writing what we read, or have just finished a snapshot beyond the end of the
  // log that we found. Damage is there at every look.
  constexpr int kLooks = 5;
  auto report = InspectOnce(files, directory, visit);
  for (int look = 1; look < kLooks && report.ok() && !report->Sound(); ++look) {
    report = InspectOnce(files, directory, {});
  }
  return report;
}

}  // namespace holdfast::journal
