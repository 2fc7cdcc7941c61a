#include "guard/fence_log.h"

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/storage/replace_file.h"

namespace holdfast::fence {
namespace {

constexpr std::string_view kHeading = "holdfast fences 1\n";
constexpr std::string_view kUnanswered = "unanswered_ms=";
constexpr std::size_t kChecksumDigits = 8;
constexpr std::uint64_t kSlackBytes = std::uint64_t{1} << 20U;

// Each of the fields has a tab before it.
std::string LineOf(std::string_view fields) {
  return fmt::format("{:08x}{}\n", Crc32c(fields), fields);
}

std::string LineOf(Duration unanswered) {
  return LineOf(fmt::format("\t{}{}", kUnanswered,
                            std::chrono::ceil<std::chrono::milliseconds>(unanswered).count()));
}

bool ReadLine(std::string_view line, Remembered& remembered) {
  if (line.size() < kChecksumDigits ||
      !line.starts_with(fmt::format("{:08x}", Crc32c(line.substr(kChecksumDigits))))) {
    return false;
  }
  for (CutAt(line, '\t'); !line.empty();) {
    const std::string_view field = CutAt(line, '\t');
    if (const std::optional<Fence> fence = Fence::Parse(field)) {
      std::uint64_t& token = remembered.tokens[fence->lock];
      token = std::max(token, fence->token);
    } else if (std::int32_t millis = 0; field.starts_with(kUnanswered)) {
      std::from_chars(field.begin() + kUnanswered.size(), field.end(), millis);
      remembered.unanswered = Millis(millis);
    }
  }
  return true;
}

}  // namespace

Result<Remembered> FenceLog::Read() const {
  const auto file = files_.Open(path_, /*read_only=*/true);
  if (!file.ok()) {
    return file.error().code == ErrorCode::kNotFound ? Result<Remembered>(Remembered())
                                                     : file.error();
  }
  const Result<std::uint64_t> size = (*file)->Size();
  const Result<std::string> text = size.ok() ? (*file)->ReadAt(0, *size) : size.error();
  if (!text.ok()) {
    return text.error();
  }
  if (!text->starts_with(kHeading)) {
    return CorruptError(path_ + " is damaged, or of a later release");
  }
  Remembered remembered;
  std::string_view rest = std::string_view(*text).substr(kHeading.size());
  for (std::size_t number = 2; number <= 3 || !rest.empty(); ++number) {
    // A crash can tear the last line that was appended; nothing has passed on its word.
    const bool whole = rest.find('\n') != std::string_view::npos;
    const std::string_view line = CutAt(rest, '\n');
    const bool torn =
        number > 3 && rest.empty() && (!whole || line.find('\0') != std::string_view::npos);
    if (!ReadLine(line, remembered) && !torn) {
      return CorruptError(fmt::format("line {} of {} is damaged", number, path_));
    }
  }
  return remembered;
}

Result<Remembered> FenceLog::Open(Duration upstream_limit) {
  const Status made = files_.CreateDirectory(directory_);
  auto lock = made.ok() ? files_.LockDirectory(directory_) : made.error();
  if (!lock.ok()) {
    return lock.error();
  }
  lock_ = std::move(*lock);
  Result<Remembered> remembered = Read();
  if (const Status written =
          remembered.ok()
              ? Rewrite(remembered->tokens, std::max(remembered->unanswered, upstream_limit))
              : Status();
      !written.ok()) {
    return written.error();
  }
  return remembered;
}

Status FenceLog::Rewrite(const Tokens& tokens, Duration unanswered) {
  std::string text;
  for (const auto& [lock, token] : tokens) {
    text += '\t' + Fence{token, lock}.Text();
  }
  text = std::string(kHeading) + LineOf(text) + LineOf(unanswered);
  const std::string temporary = path_ + ".new";
  storage::ReplaceProgress progress;
  Status replaced = storage::ReplaceFile(
      files_, directory_, path_, temporary, [&]() -> Result<std::string> { return text; },
      &progress);
  is_broken_ = is_broken_ || progress.sync_failed;
  if (progress.file == nullptr) {
    if (files_.Exists(temporary)) {
      [[maybe_unused]] const Status removed =
          files_.Remove(temporary);  // It would only take space.
    }
    return replaced;
  }
  // It is opened again only so that errors name the right path.
  auto renamed = files_.Open(path_, /*read_only=*/false);
  file_ = std::move(renamed.ok() ? *renamed : progress.file);
  size_ = text.size();
  rewrite_at_ = 2 * size_ + kSlackBytes;
  return replaced;
}

Status FenceLog::CheckSync(Status synced) {
  is_broken_ = is_broken_ || !synced.ok();
  return synced;
}

Status FenceLog::Append(const std::string& line) {
  HF_CHECK(!is_broken_, "nothing is written after a failed sync");
  // A crash could mix two different lines at one offset into one that looks damaged, not torn.
  HF_CHECK(unwritten_.empty() || unwritten_ == line, "a failed write is repeated unchanged");
  if (Status written = file_->WriteAt(size_, line); !written.ok()) {
    unwritten_ = line;
    return written;
  }
  unwritten_.clear();
  size_ += line.size();
  return CheckSync(file_->Sync());
}

// A lack of space or descriptors only postpones this, because the old file is complete.
Status FenceLog::Compact() {
  const Result<Remembered> all = Read();
  Status compacted = all.ok() ? Rewrite(all->tokens, all->unanswered) : all.error();
  is_broken_ = is_broken_ || (!all.ok() && all.error().code == ErrorCode::kCorrupt);
  if (compacted.ok() || is_broken_) {
    return compacted;
  }
  log::Warning("cannot compact the file of tokens, will retry error=\"{}\"",
               compacted.error().message);
  rewrite_at_ = size_ + kSlackBytes;
  return {};
}

Status FenceLog::Add(const std::vector<Fence>& fences) {
  std::string fields;
  for (const Fence& fence : fences) {
    fields += '\t' + fence.Text();
  }
  if (Status appended = Append(LineOf(fields)); !appended.ok() || size_ < rewrite_at_) {
    return appended;
  }
  return Compact();
}

Status FenceLog::Close(Duration unanswered) {
  return Append(LineOf(unanswered));
}

}  // namespace holdfast::fence
