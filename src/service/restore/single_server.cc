#include "service/restore/single_server.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/clock.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "service/engine/pending_recovery.h"
#include "service/engine/recovery.h"
#include "service/journal/backup.h"
#include "service/journal/log_id.h"
#include "service/journal/log_walk.h"

namespace holdfast::restore {
namespace {

journal::RecoverOptions OptionsFor(const core::RecoveryRequest& request,
                                   const core::RecoveryDecision& decision) {
  return {.token_floor = decision.floor.value,
          .block = request.block,
          .block_for_policy = request.block_for_policy,
          .facts = engine::EncodePendingFacts(decision.known)};
}

void AddFindings(const Findings& findings, core::RecoveryRequest& request) {
  request.backups = findings.facts;
  request.reported_token = findings.token_floor;
}

// Replays the part of a directory that a recovery keeps, as its server will.
Result<std::unique_ptr<core::Machine>> ReplayKept(storage::FileSystem& files,
                                                  const std::string& directory,
                                                  const journal::RecoverReport& kept) {
  journal::SnapshotStore store(files, directory);
  HF_ASSIGN_OR_RETURN(engine::LoadedState state, engine::LoadState(store, kept.snapshot_index));
  if (kept.last_index > kept.snapshot_index) {
    engine::Replayer replayer(*state.machine);
    std::uint64_t next = kept.snapshot_index + 1;
    Status fed;
    HF_RETURN_IF_ERROR(
        journal::WalkLog(files, directory, kept.log_id, [&](const journal::WalkedEntry& place) {
          if (fed.ok() && place.entry.index == next && next <= kept.last_index) {
            ++next;
            fed = replayer.Feed(place.entry);
          }
        }));
    HF_RETURN_IF_ERROR(fed);
  }
  return std::move(state.machine);
}

// Adds what an earlier restore or recovery has decided, which may not have been started yet.
Status AddEarlierDecision(storage::FileSystem& files, const std::string& directory,
                          core::RecoveryRequest& request) {
  if (const auto identity = journal::LoadIdentity(files, directory); identity.ok()) {
    request.reported_token = std::max(request.reported_token, identity->token_floor);
    request.block = std::max(request.block, identity->block);
    request.block_for_policy = request.block_for_policy || identity->block_for_policy;
  }
  HF_ASSIGN_OR_RETURN(auto facts, engine::ReadPendingFacts(files, directory));
  if (facts.has_value()) {
    request.backups.push_back(std::move(*facts));
  }
  return {};
}

}  // namespace

Result<core::RecoveryDecision> RestoreServer(const Choice& backup, const std::string& directory,
                                             core::RecoveryRequest request, bool is_dry_run) {
  storage::PosixFileSystem files;
  AddFindings(backup.others, request);
  HF_ASSIGN_OR_RETURN(core::RecoveryDecision decision,
                      core::DecideRecovery(*backup.state.machine, request, WallNow()));
  if (!is_dry_run) {
    HF_RETURN_IF_ERROR(
        journal::Restore(files, backup.path, directory, OptionsFor(request, decision)));
  }
  return decision;
}

Result<ServerRecovery> RecoverServer(const std::string& directory, const std::string& backup_folder,
                                     core::RecoveryRequest request, bool accept_damage) {
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(const journal::RecoverReport kept,
                      journal::ExamineDirectory(files, directory, accept_damage));
  HF_ASSIGN_OR_RETURN(const auto machine, ReplayKept(files, directory, kept));
  HF_ASSIGN_OR_RETURN(Findings backups, ConsultBackups({backup_folder, kept.log_id}));
  AddFindings(backups, request);
  HF_RETURN_IF_ERROR(AddEarlierDecision(files, directory, request));
  HF_ASSIGN_OR_RETURN(core::RecoveryDecision decision,
                      core::DecideRecovery(*machine, request, WallNow()));
  journal::RecoverOptions options = OptionsFor(request, decision);
  options.accept_damage = accept_damage;
  options.log_id = journal::NextLogId(backups.log_id, RandomId());
  HF_ASSIGN_OR_RETURN(journal::RecoverReport report, journal::Recover(files, directory, options));
  return ServerRecovery{std::move(report), std::move(decision), std::move(backups)};
}

}  // namespace holdfast::restore
