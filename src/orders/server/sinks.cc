#include "orders/server/sinks.h"

#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <thread>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "orders/api/api.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

class Webhook final : public Sink {
 public:
  Webhook(Loop& loop, Remote where) : loop_(loop), where_(std::move(where)) {}

  Task<Delivery> Deliver(const Event& event) override {
    Result<fetch::Request> request = where_.RequestTo("POST", where_.address, ToJson(event));
    if (!request.ok()) {
      co_return Delivery{Delivery::Is::kFailed, request.error().message};
    }
    request->fields.push_back("Idempotency-Key: " + Quoted(event.id));
    request->max_response_bytes = kBodyBytesMax;
    request->allow_truncation = true;
    const fetch::Response response = co_await loop_.Fetch(std::move(*request));
    if (response.status / 100 == 2) {
      co_return Delivery();
    }
    // Only these are about the event. A wrong address or token must not put all events aside.
    const bool for_good =
        response.status == 400 || response.status == 413 || response.status == 422;
    std::string text = response.status == 0 ? response.body
                                            : fmt::format("HTTP {} {}", response.status,
                                                          Quoted(response.body.substr(0, 300)));
    co_return Delivery{for_good ? Delivery::Is::kRefused : Delivery::Is::kFailed, std::move(text),
                       response.status == 429};
  }

 private:
  Loop& loop_;
  const Remote where_;
};

struct OpenFile {
  OpenFile(const std::string& path, int flags)
      : descriptor(open(path.c_str(), flags | O_CLOEXEC, 0640)) {}
  ~OpenFile() {
    if (descriptor >= 0) {
      close(descriptor);
    }
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  const int descriptor;
};

bool WriteAll(int file, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(file, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) {
      return false;
    }
    bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  }
  return true;
}

// Half an event, left by a crash or a full disk, was not acknowledged and goes. Anything else gets
// the end of its line.
bool EndLastLine(int file, off_t size) {
  char last = '\n';
  if (size == 0 || (pread(file, &last, 1, size - 1) == 1 && last == '\n')) {
    return true;
  }
  std::string tail(std::min(static_cast<std::size_t>(size), kBodyBytesMax), '\0');
  if (pread(file, tail.data(), tail.size(), size - std::ssize(tail)) != std::ssize(tail)) {
    return false;
  }
  tail.erase(0, tail.rfind('\n') + 1);
  constexpr std::string_view kBegin = R"({"id":")";
  const bool torn =
      tail.starts_with(kBegin.substr(0, tail.size())) && !dynamodb::ParseJson(tail).ok();
  return torn ? ftruncate(file, size - std::ssize(tail)) == 0 : WriteAll(file, "\n");
}

// Opens the file each time, so that it may be moved away.
Status AppendDurably(const std::string& path, const std::string& lines) {
  const OpenFile file(path, O_RDWR | O_APPEND | O_CREAT);
  const off_t size = file.descriptor >= 0 && flock(file.descriptor, LOCK_EX) == 0
                         ? lseek(file.descriptor, 0, SEEK_END)
                         : -1;
  const std::string folder = std::filesystem::path(path).parent_path() / ".";
  if (size >= 0 && (size > 0 || fsync(OpenFile(folder, O_RDONLY).descriptor) == 0) &&
      EndLastLine(file.descriptor, size) && WriteAll(file.descriptor, lines) &&
      fdatasync(file.descriptor) == 0) {
    return {};
  }
  return IoError(fmt::format("cannot append events to {} and sync it: {}", path,
                             std::generic_category().message(errno)));
}

// What comes during one sync goes with the next.
class EventFile final : public Sink {
 public:
  EventFile(Loop& loop, std::string path)
      : loop_(loop),
        path_(std::move(path)),
        thread_([this](const std::stop_token& stop) { Run(stop); }) {}

  Task<Delivery> Deliver(const Event& event) override {
    const std::string line = ToJson(event);
    const std::lock_guard lock(mutex_);
    lines_.append(line).push_back('\n');
    wake_.notify_one();
    return waiting_.emplace_back().Wait();
  }

 private:
  void Run(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (wake_.wait(lock, stop, [this] { return !waiting_.empty(); })) {
      const std::string lines = std::exchange(lines_, {});
      auto waiting = std::exchange(waiting_, {});
      lock.unlock();
      loop_.server().Post([waiting = std::move(waiting), appended = AppendDurably(path_, lines)] {
        for (const Promise<Delivery>& promise : waiting) {
          promise.Keep(appended.ok() ? Delivery()
                                     : Delivery{Delivery::Is::kFailed, appended.error().message});
        }
      });
      lock.lock();
    }
  }

  Loop& loop_;
  const std::string path_;
  std::mutex mutex_;
  std::condition_variable_any wake_;
  std::string lines_;
  std::vector<Promise<Delivery>> waiting_;
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<Sink>> OpenSink(Loop& loop, const Remote& where) {
  if (fetch::LooksLikeUrl(where.address)) {
    if (const Status usable = where.Check("events"); !usable.ok()) {
      return usable.error();
    }
    return std::unique_ptr<Sink>(std::make_unique<Webhook>(loop, where));
  }
  // Events that went to a file of that name would count as sent.
  if (where.address.find(':') < where.address.find('/')) {
    return InvalidArgument(
        "events", "a URL or a file",
        Quoted(where.address) + " needs http:// in front if it is a webhook, ./ if it is a file");
  }
  if (const Status writable = AppendDurably(where.address, ""); !writable.ok()) {
    return writable.error();
  }
  return std::unique_ptr<Sink>(std::make_unique<EventFile>(loop, where.address));
}

}  // namespace holdfast::orders
