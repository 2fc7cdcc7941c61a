// A file that refuses whoever has lost its lock (docs/guides/guards.md). PATH.token keeps the
// highest fence, and a flock on it makes check and write one step for all threads and processes.
// The first fence decides which lock guards the file. Header only.
#pragma once

#include <cerrno>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "holdfast/fence.h"

namespace holdfast {

struct [[nodiscard]] FencedWrite {
  // If there is one, the write may have been made or not, and `check` says nothing.
  // std::errc::bad_message: PATH.token is damaged.
  std::error_code error = {};
  FenceCheck check = {};

  bool written() const { return !error && check.verdict == FenceVerdict::kAccepted; }
};

class FencedFile {
 public:
  explicit FencedFile(std::string path) : path_(std::move(path)) {}

  // Both are durable when they return. A crash can leave a part of what was appended; Replace is
  // all or nothing, by way of PATH.token.new.
  FencedWrite Append(std::string_view fence, std::string_view bytes) const {
    return Guard(fence, [&](int /*lock*/) {
      const Descriptor file(path_, O_WRONLY | O_CREAT | O_APPEND);
      const off_t size = file.number < 0 ? -1 : lseek(file.number, 0, SEEK_END);
      if (size < 0 || (size == 0 && !SyncFolder())) {
        return ErrorUnless(false);
      }
      const std::error_code error = ErrorUnless(WriteAndSync(file.number, bytes));
      if (error) {
        Retried([&] { return ftruncate(file.number, size); });
      }
      return error;
    });
  }
  FencedWrite Replace(std::string_view fence, std::string_view bytes) const {
    return Guard(fence, [&](int /*lock*/) {
      const std::string next = path_ + ".token.new";
      const Descriptor file(next, O_WRONLY | O_CREAT | O_TRUNC);
      struct stat old {};
      return ErrorUnless(
          file.number >= 0 &&
          (stat(path_.c_str(), &old) != 0 || fchmod(file.number, old.st_mode) == 0) &&
          WriteAndSync(file.number, bytes) && std::rename(next.c_str(), path_.c_str()) == 0 &&
          SyncFolder());
    });
  }

  // Any other write. It runs only if the fence is accepted and durable, and all other writers wait
  // for it, and for any process that inherits the descriptor `lock`.
  FencedWrite Guard(std::string_view fence,
                    const std::function<std::error_code(int lock)>& write) const {
    const Descriptor lock(path_ + ".token", O_RDWR | O_CREAT);
    std::array<char, 512> bytes{};
    const ssize_t size =
        lock.number < 0 || Retried([&] { return flock(lock.number, LOCK_EX); }) != 0
            ? -1
            : Retried([&] { return pread(lock.number, bytes.data(), bytes.size(), 0); });
    if (size < 0) {
      return {ErrorUnless(false)};
    }
    const std::optional<Fence> highest = HighestIn({bytes.data(), static_cast<std::size_t>(size)});
    if (!highest.has_value()) {
      return {std::make_error_code(std::errc::bad_message)};
    }
    const FenceCheck check = FenceCheck::Of(fence, *highest);
    if (check.verdict != FenceVerdict::kAccepted) {
      return {{}, check};
    }
    // The name keeps its first spelling, because writers of earlier releases accept no other.
    std::string line = highest->lock.empty() ? check.offered.Text()
                                             : Fence{check.offered.token, highest->lock}.Text();
    // In place, within one sector. Also an equal one: who wrote it may have died before its sync.
    line.resize(std::max(line.size() + 1, static_cast<std::size_t>(size)), '\n');
    const std::error_code error =
        ErrorUnless((size > 0 || SyncFolder()) && WriteAndSync(lock.number, line));
    return {error ? error : write(lock.number), check};
  }

 private:
  template <typename Call>
  static std::invoke_result_t<Call> Retried(const Call& call) {
    for (;;) {
      if (const auto result = call(); result >= 0 || errno != EINTR) {
        return result;
      }
    }
  }

  struct Descriptor {
    Descriptor(const std::string& path, int flags)
        : number(Retried([&] { return open(path.c_str(), flags | O_CLOEXEC, 0666); })) {}
    ~Descriptor() {
      if (number >= 0) {
        close(number);  // all that matters is synced
      }
    }
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    const int number;
  };

  static std::error_code ErrorUnless(bool done) {
    return {done ? 0 : errno, std::generic_category()};
  }

  // Also a token alone, and as an editor saves it.
  static std::optional<Fence> HighestIn(std::string_view text) {
    text.remove_prefix(text.starts_with("\xEF\xBB\xBF") ? 3 : 0);
    const std::size_t end = text.find_first_of("\r\n");
    if (text.find_first_not_of(" \t\r\n", end) != std::string_view::npos) {
      return std::nullopt;
    }
    text = text.substr(0, end);
    if (text.find('@') != std::string_view::npos) {
      return Fence::Parse(text);
    }
    const auto alone = text.empty() ? Fence() : Fence::Parse(std::string(text) + "@any");
    return alone.has_value() ? Fence{alone->token} : alone;
  }

  static bool WriteAndSync(int file, std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t written = Retried([&] { return ::write(file, bytes.data(), bytes.size()); });
      if (written < 0) {
        return false;
      }
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    return Retried([&] { return fsync(file); }) == 0;
  }

  bool SyncFolder() const {
    const Descriptor folder(path_.substr(0, path_.rfind('/') + 1) + ".", O_RDONLY | O_DIRECTORY);
    return folder.number >= 0 && WriteAndSync(folder.number, {});
  }

  std::string path_;
};

}  // namespace holdfast
