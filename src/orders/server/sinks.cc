// Delivers events to a webhook, or appends them durably to a file.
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
#include "common/base/file_descriptor.h"
#include "common/base/text_file.h"
#include "common/base/utf8.h"
#include "orders/api/api.h"
#include "orders/core/json.h"
#include "orders/server/webhook_headers.h"

namespace holdfast::orders {
namespace {

// Returns the signing keys in the file, or none if `path` is empty.
Result<std::vector<std::string>> ReadSigningKeys(const std::string& path) {
  if (path.empty()) {
    return std::vector<std::string>();
  }
  // The error would quote a secret that was given in place of the file's name.
  if (path.starts_with("whsec_") && access(path.c_str(), F_OK) != 0) {
    return InvalidArgument("events-secret-file", "a file that can be read",
                           "secret_file takes the name of a file, not the secret itself");
  }
  const Result<std::string> text = ReadTextFile(path, std::size_t{64} << 10U);
  if (!text.ok()) {
    return InvalidArgument("events-secret-file", "a file that can be read", text.error().message);
  }
  Result<std::vector<std::string>> keys = ParseWebhookSecrets(*text);
  if (!keys.ok()) {
    return InvalidArgument(keys.error().field, keys.error().limit,
                           path + ": " + keys.error().message);
  }
  return keys;
}

Delivery InterpretResponse(const fetch::Response& response, WallTime now) {
  const int status = response.status;
  if (status == 0) {
    return {Delivery::Code::kFailed, response.body, Delivery::Load::kUnresponsive};
  }
  Delivery delivery{.status = status, .body = response.body.substr(0, Delivery::kBodyBytesKept)};
  if (status / 100 == 2) {
    return delivery;
  }
  // Only these statuses blame the event itself. A wrong address or token must not send every event
  // to manual review.
  const bool permanent = status == 400 || status == 413 || status == 422;
  const bool busy = status == 429 || (status >= 502 && status <= 504);
  delivery.code = permanent ? Delivery::Code::kRefused : Delivery::Code::kFailed;
  delivery.text = fmt::format("HTTP {} {}", status, Quoted(response.body.substr(0, 300)));
  delivery.load = busy ? Delivery::Load::kBusy : Delivery::Load::kNormal;
  delivery.gone = status == 410;
  delivery.retry_after = ParseRetryAfter(response.fields, now);
  return delivery;
}

class Webhook final : public Sink {
 public:
  Webhook(EventLoop& loop, const DestinationConfig& destination)
      : loop_(loop),
        remote_(destination.remote),
        secret_file_(destination.secret_file),
        timeout_(destination.limits.timeout) {}

  Task<Delivery> Deliver(const OutgoingEvent& event) override {
    if (!IsPrintable(event.id)) {
      co_return Delivery{Delivery::Code::kRefused, "the event's id cannot be sent in a header"};
    }
    // The secrets are read for each request, like the token, so that a rotation applies at once.
    const Result<std::vector<std::string>> keys = ReadSigningKeys(secret_file_);
    Result<fetch::Request> request =
        keys.ok() ? remote_.RequestTo("POST", remote_.address, event.text) : keys.error();
    if (!request.ok()) {
      co_return Delivery{Delivery::Code::kFailed, request.error().message,
                         Delivery::Load::kUnresponsive};
    }
    for (std::string& field : MakeWebhookFields(event, loop_.Now(), *keys)) {
      request->fields.push_back(std::move(field));
    }
    request->timeout = timeout_;
    request->max_response_bytes = kBodyBytesMax;
    request->allow_truncation = true;
    const fetch::Response response = co_await loop_.Fetch(fetcher_, std::move(*request));
    co_return InterpretResponse(response, loop_.Now());
  }

 private:
  EventLoop& loop_;
  const Remote remote_;
  const std::string secret_file_;
  const Duration timeout_;
  // A fetcher limits its connections to a host. If they were shared, a webhook that hangs would
  // hold up the others behind the same gateway.
  fetch::Fetcher fetcher_;
};

FileDescriptor OpenFile(const std::string& path, int flags) {
  return FileDescriptor(open(path.c_str(), flags | O_CLOEXEC, 0600));
}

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

// Makes the file end with a complete line. A partial event, left by a crash or a full disk, was
// never acknowledged and is removed. Any other text gets a newline.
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
  const bool torn = tail.starts_with(kBegin.substr(0, tail.size())) && !json::ParseJson(tail).ok();
  return torn ? ftruncate(file, size - std::ssize(tail)) == 0 : WriteAll(file, "\n");
}

// Appends `lines` and syncs the file. It is opened each time, so that it can be rotated.
Status AppendDurably(const std::string& path, const std::string& lines) {
  const FileDescriptor file = OpenFile(path, O_RDWR | O_APPEND | O_CREAT);
  const off_t size =
      file.ok() && flock(file.get(), LOCK_EX) == 0 ? lseek(file.get(), 0, SEEK_END) : -1;
  // A new file is durable only after its directory has been synced.
  const std::string directory = std::filesystem::path(path).parent_path() / ".";
  if (size >= 0 && (size > 0 || fsync(OpenFile(directory, O_RDONLY).get()) == 0) &&
      EndLastLine(file.get(), size) && WriteAll(file.get(), lines) && fdatasync(file.get()) == 0) {
    return {};
  }
  return IoError(fmt::format("cannot append events to {} and sync it: {}", path,
                             std::generic_category().message(errno)));
}

// Writes on its own thread. Events that arrive during one sync are batched into the next.
class EventFile final : public Sink {
 public:
  EventFile(EventLoop& loop, std::string path)
      : loop_(loop),
        path_(std::move(path)),
        thread_([this](const std::stop_token& stop) { Run(stop); }) {}

  Task<Delivery> Deliver(const OutgoingEvent& event) override {
    const std::lock_guard lock(mutex_);
    lines_.append(event.text).push_back('\n');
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
                                     : Delivery{Delivery::Code::kFailed, appended.error().message});
        }
      });
      lock.lock();
    }
  }

  EventLoop& loop_;
  const std::string path_;
  std::mutex mutex_;
  std::condition_variable_any wake_;
  std::string lines_;
  std::vector<Promise<Delivery>> waiting_;
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<Sink>> OpenSink(EventLoop& loop, const DestinationConfig& destination) {
  const Remote& remote = destination.remote;
  // The errors leave the address out, because it may contain a password.
  const std::string subject = "the address of the destination " + destination.name;
  if (fetch::LooksLikeUrl(remote.address)) {
    if (const auto host = fetch::ParseHost(remote.address, destination.key); !host.ok()) {
      return InvalidArgument(destination.key, host.error().limit,
                             subject + " is not an http or https URL");
    }
    if (const Status usable = remote.Check(destination.key); !usable.ok()) {
      return usable.error();
    }
    if (const auto keys = ReadSigningKeys(destination.secret_file); !keys.ok()) {
      return keys.error();
    }
    return std::unique_ptr<Sink>(std::make_unique<Webhook>(loop, destination));
  }
  // An address such as host:8080 is probably a webhook without its scheme. Events written to a file
  // of that name would count as delivered.
  if (remote.address.find(':') < remote.address.find('/')) {
    return InvalidArgument(
        destination.key, "a URL or a file",
        subject + " must start with http:// if it is a webhook, or with ./ if it is a file");
  }
  if (!destination.secret_file.empty()) {
    return InvalidArgument(
        "events-secret-file", "only with a webhook",
        destination.key + ".secret_file needs a webhook, because events in a file are not signed");
  }
  if (const Status writable = AppendDurably(remote.address, ""); !writable.ok()) {
    return writable.error();
  }
  return std::unique_ptr<Sink>(std::make_unique<EventFile>(loop, remote.address));
}

}  // namespace holdfast::orders
