// Reads and atomically replaces the file that holds an agent's id and incarnation number.
#include "agent/limiter/identity.h"

#include <optional>
#include <utility>
#include <vector>

#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "common/storage/replace_file.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

constexpr const char* kFile = "/agent";
constexpr const char* kTemporary = "/agent.new";
constexpr std::size_t kFileBytesMax = 256;

Status CheckId(const std::string& id) {
  if (const Status valid = core::ValidateLabel(id, "name"); !valid.ok()) {
    return InvalidArgument("name", valid.error().limit, "the agent name is not valid");
  }
  return {};
}

}  // namespace

Result<Identity> Identity::Open(storage::FileSystem& files, const std::string& directory,
                                const std::string& name) {
  Identity identity(files);
  identity.id_ = name.empty() ? "agent-" + ToHex(RandomId()).substr(0, 16) : name;
  if (Status valid = CheckId(identity.id_); !valid.ok()) {
    return valid.error();
  }
  if (directory.empty()) {
    if (!name.empty()) {
      return InvalidArgument("name", "given together with a state directory",
                             "a named agent needs a state directory, where it counts its restarts");
    }
    return identity;
  }
  if (Status created = files.CreateDirectory(directory); !created.ok()) {
    return created.error();
  }
  Result<std::unique_ptr<storage::DirectoryLock>> lock = files.LockDirectory(directory);
  if (!lock.ok()) {
    return lock.error().code == ErrorCode::kBusy
               ? lock.error().WithContext("each agent needs its own state directory")
               : lock.error();
  }
  identity.lock_ = std::move(*lock);
  identity.directory_ = directory;
  if (files.Exists(directory + kFile)) {
    if (Status read = identity.Read(directory + kFile); !read.ok()) {
      return read.error();
    }
  }
  if (!name.empty() && name != identity.id_) {
    return InvalidArgument("name", identity.id_ + ", or none",
                           directory + " belongs to the agent " + identity.id_);
  }
  return identity;
}

// The file has two lines: the id and the incarnation number.
Status Identity::Read(const std::string& path) {
  const Result<std::unique_ptr<storage::File>> file = files_->Open(path, true);
  if (!file.ok()) {
    return file.error();
  }
  const Result<std::string> text = (*file)->ReadAt(0, kFileBytesMax);
  if (!text.ok()) {
    return text.error();
  }
  const std::vector<std::string> lines = LinesOf(*text);
  const std::optional<std::uint64_t> start =
      lines.size() == 2 ? ParseCount(lines[1]) : std::nullopt;
  if (!start.has_value() || !CheckId(lines[0]).ok()) {
    return CorruptError(path + " is damaged: it must contain the agent's id and its start count");
  }
  id_ = lines[0];
  start_ = *start;
  return {};
}

Status Identity::Write(std::uint64_t start) const {
  return storage::ReplaceFile(
      *files_, directory_, directory_ + kFile, directory_ + kTemporary,
      [&] { return Result<std::string>(id_ + "\n" + std::to_string(start) + "\n"); });
}

Status Identity::BeginIncarnation() {
  if (!directory_.empty()) {
    if (Status written = Write(start_ + 1); !written.ok()) {
      return written;
    }
  }
  ++start_;
  return {};
}

}  // namespace holdfast::agent
