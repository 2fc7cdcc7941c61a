#include "service/engine/pending_recovery.h"

#include "common/base/archive.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/core/identities/fields.h"
#include "service/core/recovery/fields.h"
#include "service/journal/identity.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

constexpr std::uint32_t kFactsVersion = 1;

}  // namespace

std::string EncodePendingFacts(const core::StateFacts& facts) {
  ByteWriter content;
  ArchiveWriter{content}(facts);
  ByteWriter file;
  ArchiveWriter{file}(kFactsVersion, Crc32c(content.bytes()));
  file.PutString(content.bytes());
  return file.Take();
}

Result<std::optional<core::StateFacts>> ReadPendingFacts(storage::FileSystem& files,
                                                         const std::string& directory) {
  const std::string path = journal::PathIn(directory, journal::kRecoveryFactsName);
  if (!files.Exists(path)) {
    return std::optional<core::StateFacts>();
  }
  HF_ASSIGN_OR_RETURN(const auto file, files.Open(path, true));
  HF_ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
  HF_ASSIGN_OR_RETURN(const std::string bytes, file->ReadAt(0, size));
  ByteReader outer(bytes);
  std::uint32_t version = 0;
  std::uint32_t crc = 0;
  ArchiveReader{outer}(version, crc);
  const std::string_view content = outer.String();
  ByteReader inner(content);
  core::StateFacts facts;
  ArchiveReader{inner}(facts);
  if (!outer.ok() || !inner.ok() || version != kFactsVersion || crc != Crc32c(content)) {
    return CorruptError(
        path + " is damaged, or is from a later release: delete it, and run `holdfast recover`");
  }
  return std::optional(std::move(facts));
}

Result<core::RecoveryCommands> PlanPendingRecovery(storage::FileSystem& files,
                                                   const std::string& directory,
                                                   const core::Machine& machine,
                                                   Duration failover_grace) {
  HF_ASSIGN_OR_RETURN(const auto identity, journal::LoadIdentity(files, directory));
  HF_ASSIGN_OR_RETURN(const auto facts, ReadPendingFacts(files, directory));
  return core::PlanRecoveryCommands(
      machine, {identity.token_floor, identity.block, identity.block_for_policy}, facts,
      failover_grace);
}

Status RemovePendingFacts(storage::FileSystem& files, const std::string& directory) {
  const std::string path = journal::PathIn(directory, journal::kRecoveryFactsName);
  if (!files.Exists(path)) {
    return {};
  }
  HF_RETURN_IF_ERROR(files.Remove(path));
  return files.SyncDirectory(directory);
}

}  // namespace holdfast::engine
