#include "service/journal/extent_store.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "service/journal/layout.h"
#include "service/journal/little_endian.h"

namespace holdfast::journal {
namespace {

constexpr std::string_view kExtentPrefix = "extent-";
constexpr std::size_t kNameDigits = 2 * sizeof(Id128);

constexpr std::uint32_t kExtentVersion = 1;
// The name, the version and the checksum follow the bytes, so that reading them needs no copy.
constexpr std::size_t kTrailerBytes = sizeof(Id128) + 4 + 4;

std::string TrailerOf(const Id128& name, std::string_view bytes) {
  std::string trailer(kTrailerBytes, '\0');
  FixedWriter out(trailer.data());
  out.Id(name);
  out.U32(kExtentVersion);
  out.U32(Crc32c(std::string_view(trailer).substr(0, kTrailerBytes - 4), Crc32c(bytes)));
  return trailer;
}

std::optional<Id128> ParseExtentName(std::string_view file_name) {
  if (!file_name.starts_with(kExtentPrefix)) {
    return std::nullopt;
  }
  const std::optional<Id128> name = ParseId(file_name.substr(kExtentPrefix.size(), kNameDigits));
  for (int copy = 1; name.has_value() && copy <= ExtentStore::kCopiesMax; ++copy) {
    if (file_name == ExtentStore::FileName(*name, copy)) {
      return name;
    }
  }
  return std::nullopt;
}

Status WriteExtentFile(storage::File& file, const Id128& name, std::string_view bytes) {
  HF_RETURN_IF_ERROR(file.WriteAt(0, bytes));
  HF_RETURN_IF_ERROR(file.WriteAt(bytes.size(), TrailerOf(name, bytes)));
  return file.Sync();
}

}  // namespace

ExtentStore::ExtentStore(storage::FileSystem& files, std::string directory)
    : files_(files), directory_(std::move(directory)) {}

std::string ExtentStore::FileName(const Id128& name, int copy) {
  return fmt::format("{}{}-{}.hfx", kExtentPrefix, ToHex(name), copy);
}

Result<ExtentStore::Stored> ExtentStore::EnsureStored(const Id128& name, int copies,
                                                      const std::function<std::string()>& encode) {
  HF_CHECK(copies >= 1 && copies <= kCopiesMax, "the number of copies is supported");
  Stored stored;
  std::optional<std::string> bytes;
  for (int copy = 1; copy <= kCopiesMax; ++copy) {
    const std::string file_name = FileName(name, copy);
    if (!files_.Exists(PathIn(directory_, file_name))) {
      intact_.erase(file_name);
      if (copy > copies) {
        break;  // A further copy is not created, but one that exists is kept intact.
      }
    } else if (Planted(Bug::kDamagedExtentReused)) {
      intact_[file_name] = encode().size();
    } else if (!intact_.contains(file_name)) {
      if (const Result<std::string> found = ReadCopy(name, copy); found.ok()) {
        intact_[file_name] = found->size();
        stored.disk_bytes += found->size();
      } else {
        log::Warning("an extent is written again error=\"{}\"", found.error().message);
      }
    }
    if (!intact_.contains(file_name)) {
      if (!bytes.has_value()) {
        bytes = encode();
      }
      if (bytes->empty()) {
        return CorruptError(PathIn(directory_, file_name) + " is damaged or missing");
      }
      if (Status written = WriteCopy(name, copy, *bytes); !written.ok()) {
        return written.error();
      }
      intact_[file_name] = bytes->size();
      stored.disk_bytes += bytes->size();
    }
    stored.bytes = intact_[file_name];
  }
  return stored;
}

Status ExtentStore::WriteCopy(const Id128& name, int copy, std::string_view bytes) {
  const std::string path = PathIn(directory_, FileName(name, copy));
  const std::string temporary = path + std::string(kTemporarySuffix);
  const Result<std::unique_ptr<storage::File>> file = files_.Create(temporary);
  const auto write_and_rename = [&]() -> Status {
    HF_RETURN_IF_ERROR(file);
    HF_RETURN_IF_ERROR(WriteExtentFile(**file, name, bytes));
    return files_.Rename(temporary, path);
  };
  Status done = write_and_rename();
  if (!done.ok()) {
    // If this fails too, the next attempt or the next start removes the file.
    [[maybe_unused]] const Status removed = files_.Remove(temporary);
  }
  return done;
}

Result<std::string> ExtentStore::Read(const Id128& name) const {
  Result<std::string> first = ReadCopy(name, 1);
  for (int copy = 2; !first.ok() && copy <= kCopiesMax; ++copy) {
    Result<std::string> other = ReadCopy(name, copy);
    if (other.ok()) {
      log::Warning("another copy of an extent is used error=\"{}\"", first.error().message);
      return other;
    }
    if (first.error().code == ErrorCode::kNotFound && other.error().code != ErrorCode::kNotFound) {
      first = std::move(other);
    }
  }
  return first;
}

Result<std::string> ExtentStore::ReadCopy(const Id128& name, int copy) const {
  const std::string path = PathIn(directory_, FileName(name, copy));
  HF_ASSIGN_OR_RETURN(const std::unique_ptr<storage::File> file, files_.Open(path, true));
  HF_ASSIGN_OR_RETURN(const std::uint64_t file_size, file->Size());
  HF_ASSIGN_OR_RETURN(std::string bytes, file->ReadAt(0, file_size));
  const std::size_t size = bytes.size() - std::min(bytes.size(), kTrailerBytes);
  const std::string_view all = bytes;
  if (all.substr(size) != TrailerOf(name, all.substr(0, size))) {
    return Error{ErrorCode::kCorrupt, path + ": the extent does not match its checksum", {}, {}};
  }
  bytes.resize(size);
  return bytes;
}

Result<std::uint64_t> ExtentStore::CheckCopies(const Id128& name) const {
  std::uint64_t size = 0;
  for (int copy = 1; copy <= kCopiesMax; ++copy) {
    files_.DropFromCache(PathIn(directory_, FileName(name, copy)));
    const Result<std::string> bytes = ReadCopy(name, copy);
    if (bytes.ok()) {
      size += bytes->size();
    } else if (copy == 1 || bytes.error().code != ErrorCode::kNotFound) {
      return bytes.error();
    }
  }
  return size;
}

Result<std::set<Id128>> ExtentStore::List() const {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> file_names, files_.List(directory_));
  std::set<Id128> names;
  for (const std::string& file_name : file_names) {
    if (const std::optional<Id128> name = ParseExtentName(file_name); name.has_value()) {
      names.insert(*name);
    }
  }
  return names;
}

Status ExtentStore::RemoveAllExcept(const std::set<Id128>& names) {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> file_names, files_.List(directory_));
  bool is_synced = false;
  for (const std::string& file_name : file_names) {
    const std::optional<Id128> name = ParseExtentName(file_name);
    if (!name.has_value() || names.contains(*name)) {
      continue;
    }
    // A power cut must not bring back a removed snapshot without its extents.
    const Status synced =
        std::exchange(is_synced, true) ? Status() : files_.SyncDirectory(directory_);
    intact_.erase(file_name);
    HF_RETURN_IF_ERROR(synced);
    HF_RETURN_IF_ERROR(files_.Remove(PathIn(directory_, file_name)));
  }
  return {};
}

}  // namespace holdfast::journal
