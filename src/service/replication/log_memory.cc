#include "service/replication/log_memory.h"

#include <optional>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/journal/layout.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::engine {
namespace {

// Each copy has a page of its own.
constexpr std::uint64_t kCopyBytes = 4096;
constexpr std::uint64_t kCopies = 3;

struct Copy {
  std::uint64_t number = 0;  // It counts the writes. The copy with the highest number is valid.
  LogMemory memory;
};

template <typename A>
void Archive(A& a, Copy& c) {
  a(c.number, c.memory);
}

std::string EncodeCopy(const Copy& copy) {
  ByteWriter out;
  out.PutString(journal::etcd::EncodeRecord(copy));
  return out.Take();
}

std::optional<Copy> Decode(std::string_view bytes) {
  ByteReader in(bytes);
  const journal::etcd::KeyValue sealed{std::string(kLogMemoryName), std::string(in.String()), 0, 0};
  const Result<Copy> copy = journal::etcd::DecodeRecord<Copy>(sealed);
  return in.ok() && copy.ok() ? std::optional(*copy) : std::nullopt;
}

struct NewestCopy {
  Copy copy;  // Its number is 0 if no copy is intact.
  std::uint64_t place = 0;
};

Result<NewestCopy> FindNewestCopy(const storage::File& file) {
  NewestCopy newest;
  for (std::uint64_t at = 0; at < kCopies; ++at) {
    HF_ASSIGN_OR_RETURN(const std::string bytes, file.ReadAt(at * kCopyBytes, kCopyBytes));
    if (const std::optional<Copy> copy = Decode(bytes);
        copy.has_value() && copy->number > newest.copy.number) {
      newest = {*copy, at};
    }
  }
  return newest;
}

}  // namespace

LogMemory ReadLogMemory(storage::FileSystem& files, const std::string& directory) {
  const auto file = files.Open(journal::PathIn(directory, kLogMemoryName), true);
  const Result<NewestCopy> newest = file.ok() ? FindNewestCopy(**file) : file.error();
  return newest.ok() ? newest->copy.memory : LogMemory();
}

Result<std::unique_ptr<LogMemoryFile>> LogMemoryFile::Open(storage::FileSystem& files,
                                                           const std::string& directory) {
  auto opened = std::make_unique<LogMemoryFile>();
  const std::string path = journal::PathIn(directory, kLogMemoryName);
  const bool there = files.Exists(path);
  Result<std::unique_ptr<storage::File>> file =
      there ? files.Open(path, false) : files.Create(path);
  if (!file.ok()) {
    return file.error();
  }
  opened->written_ = std::move(*file);
  if (Result<std::unique_ptr<storage::File>> other = files.Open(path, false); other.ok()) {
    opened->synced_ = std::move(*other);
  } else {
    return other.error();
  }
  if (!there) {
    const Status synced = files.SyncDirectory(directory);
    return synced.ok() ? Result<std::unique_ptr<LogMemoryFile>>(std::move(opened)) : synced.error();
  }
  HF_ASSIGN_OR_RETURN(const NewestCopy newest, FindNewestCopy(*opened->written_));
  const bool any = newest.copy.number > 0;
  opened->loaded_ = newest.copy.memory;
  opened->writes_ = newest.copy.number;
  opened->copy_ = any ? (newest.place + 1) % kCopies : 0;
  // The next write overwrites the oldest copy, so the others must be on the disk by then.
  if (const Status synced = opened->synced_->Sync(); !synced.ok()) {
    return synced.error();
  }
  if (const Result<std::uint64_t> size = opened->written_->Size(); !any && size.ok() && *size > 0) {
    log::Warning(
        "this node's record of the last log position that it saw is damaged and is ignored file={}",
        path);
  }
  return opened;
}

Status LogMemoryFile::Write(const LogMemory& memory) {
  ++writes_;
  return written_->WriteAt(copy_ * kCopyBytes, EncodeCopy({writes_, memory}));
}

bool LogMemoryFile::BeginSync() {
  if (syncing_.exchange(true)) {
    return false;
  }
  copy_ = (copy_ + 1) % kCopies;
  return true;
}

Status LogMemoryFile::Sync() {
  const Status synced = synced_->Sync();
  syncing_ = false;
  return synced;
}

}  // namespace holdfast::engine
