// Implements the HTTP client with libcurl's easy and multi interfaces.
#include "common/fetch/fetch.h"

#include <array>
#include <mutex>
#include <thread>
#include <utility>

#include <curl/curl.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/net/listen.h"

namespace holdfast::fetch {
namespace {

constexpr long kMaxConnectionsPerHost = 256;
constexpr long kCaCacheSeconds = 1;

void InitializeCurl() {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  HF_CHECK(started == CURLE_OK, "libcurl can be initialized");
}

// Returns the file with the system's root certificates, or an empty string. libcurl knows only the
// path on the distribution that it was built for, but the tarball takes it to other distributions.
std::string FindCaBundle(CURL* handle) {
  const char* built_in = nullptr;
  curl_easy_getinfo(handle, CURLINFO_CAINFO, &built_in);
  for (const char* path :
       {built_in, "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem"}) {
    if (path != nullptr && access(path, R_OK) == 0) {
      return path;
    }
  }
  return "";
}

using Url = std::unique_ptr<CURLU, void (*)(CURLU*)>;

Result<Url> ParseUrl(const std::string& text, const std::string& field) {
  Url url(curl_url(), curl_url_cleanup);
  const std::string scheme = Lower(text.substr(0, text.find("://")));
  if ((scheme != "http" && scheme != "https") ||
      curl_url_set(url.get(), CURLUPART_URL, text.c_str(), 0) != CURLUE_OK) {
    return InvalidArgument(field, "http://HOST:PORT or https://HOST:PORT",
                           field + " \"" + text + "\" is not an http or https URL");
  }
  return url;
}

// Returns an empty string if the URL lacks that part.
std::string GetPart(const Url& url, CURLUPart part, unsigned flags = 0) {
  char* text = nullptr;
  curl_url_get(url.get(), part, &text, flags);
  const std::unique_ptr<char, void (*)(void*)> owned(text, curl_free);
  return text == nullptr ? "" : text;
}

// The progress callback of libcurl, which ends the transfer if the result is not zero.
int AbortIfStopped(void* stop, curl_off_t /*to_receive*/, curl_off_t /*received*/,
                   curl_off_t /*to_send*/, curl_off_t /*sent*/) {
  return static_cast<const std::stop_token*>(stop)->stop_requested() ? 1 : 0;
}

// One request with its libcurl handle and the response received so far.
class Transfer {
 public:
  explicit Transfer(Request&& request);
  ~Transfer() {
    curl_easy_cleanup(handle_);
    curl_slist_free_all(fields_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  CURL* handle() const { return handle_; }
  Response Finish(CURLcode code);

 private:
  static std::size_t OnBody(char* bytes, std::size_t /*item_size*/, std::size_t size, void* self);
  void SetUnlessEmpty(CURLoption option, const std::string& text) {
    if (!text.empty()) {
      curl_easy_setopt(handle_, option, text.c_str());
    }
  }

  const Request request_;
  CURL* const handle_ = curl_easy_init();
  curl_slist* fields_ = nullptr;
  std::array<char, CURL_ERROR_SIZE> error_{};
  std::string body_;
};

Transfer::Transfer(Request&& request) : request_(std::move(request)) {
  HF_CHECK(handle_ != nullptr, "libcurl can allocate a handle");
  for (const std::string& field : request_.fields) {
    fields_ = curl_slist_append(fields_, field.substr(0, field.find_first_of("\r\n")).c_str());
  }
  curl_easy_setopt(handle_, CURLOPT_URL, request_.url.c_str());
  curl_easy_setopt(handle_, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(handle_, CURLOPT_HTTPHEADER, fields_);
  curl_easy_setopt(handle_, CURLOPT_USERAGENT, "holdfast/" HOLDFAST_VERSION);
  curl_easy_setopt(handle_, CURLOPT_NOSIGNAL, 1L);
  // Without this, a transfer that times out waits for its DNS lookup, and blocks all others.
  curl_easy_setopt(handle_, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(handle_, CURLOPT_TIMEOUT_MS, ToMillis(request_.timeout));
  curl_easy_setopt(handle_, CURLOPT_ERRORBUFFER, error_.data());
  curl_easy_setopt(handle_, CURLOPT_WRITEFUNCTION, OnBody);
  curl_easy_setopt(handle_, CURLOPT_WRITEDATA, this);
  if (request_.method != "GET") {
    curl_easy_setopt(handle_, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    curl_easy_setopt(handle_, CURLOPT_POSTFIELDSIZE, static_cast<long>(request_.body.size()));
    curl_easy_setopt(handle_, CURLOPT_POSTFIELDS, request_.body.c_str());
  }
  const Result<std::string> host = ParseHost(request_.url, "url");
  if (request_.direct || (host.ok() && net::IsLoopback(*host + ":0"))) {
    curl_easy_setopt(handle_, CURLOPT_NOPROXY, "*");
  }
  // If a directory of CAs is configured as well, libcurl parses the whole CA bundle again for each
  // connection.
  static const std::string system_bundle = FindCaBundle(handle_);
  const std::string& bundle = request_.trust.ca.empty() ? system_bundle : request_.trust.ca;
  if (!bundle.empty()) {
    curl_easy_setopt(handle_, CURLOPT_CAPATH, nullptr);
  }
  if (!request_.trust.ca.empty()) {
    // By default libcurl keeps what it has read for a day, and would miss a replaced CA.
    curl_easy_setopt(handle_, CURLOPT_CA_CACHE_TIMEOUT, kCaCacheSeconds);
  }
  SetUnlessEmpty(CURLOPT_CAINFO, bundle);
  SetUnlessEmpty(CURLOPT_SSLCERT, request_.trust.certificate);
  SetUnlessEmpty(CURLOPT_SSLKEY, request_.trust.key);
}

std::size_t Transfer::OnBody(char* bytes, std::size_t /*item_size*/, std::size_t size, void* self) {
  auto& transfer = *static_cast<Transfer*>(self);
  transfer.body_.append(bytes, size);
  return transfer.body_.size() <= transfer.request_.max_response_bytes ? size : 0;
}

Response Transfer::Finish(CURLcode code) {
  if (code == CURLE_WRITE_ERROR && !request_.allow_truncation) {
    return {
        0, "the response is longer than " + std::to_string(request_.max_response_bytes) + " bytes"};
  }
  if (code != CURLE_OK && code != CURLE_WRITE_ERROR) {
    long sent = 0;
    curl_easy_getinfo(handle_, CURLINFO_REQUEST_SIZE, &sent);
    return {0, error_[0] != '\0' ? error_.data() : curl_easy_strerror(code), {}, sent > 0};
  }
  long status = 0;
  curl_easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &status);
  Response response{static_cast<int>(status), std::move(body_)};
  for (curl_header* field = nullptr;
       (field = curl_easy_nextheader(handle_, CURLH_HEADER, -1, field)) != nullptr;) {
    response.fields[Lower(field->name)] = field->value;
  }
  return response;
}

}  // namespace

// Runs all transfers of a Fetcher on one worker thread.
class Fetcher::Transfers {
 public:
  struct Job {
    std::unique_ptr<Transfer> transfer;
    std::function<void(Response)> on_response;
  };

  Transfers() {
    InitializeCurl();
    multi_ = curl_multi_init();
    curl_multi_setopt(multi_, CURLMOPT_MAX_HOST_CONNECTIONS, kMaxConnectionsPerHost);
    curl_multi_setopt(multi_, CURLMOPT_MAXCONNECTS, 2 * kMaxConnectionsPerHost);
    thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
  }
  ~Transfers() {
    thread_.request_stop();
    curl_multi_wakeup(multi_);
    thread_.join();
    for (const auto& [handle, job] : running_) {
      curl_multi_remove_handle(multi_, handle);
    }
    running_.clear();
    curl_multi_cleanup(multi_);
  }
  Transfers(const Transfers&) = delete;
  Transfers& operator=(const Transfers&) = delete;

  void Add(Job&& job) {
    const std::lock_guard lock(mutex_);
    queued_.push_back(std::move(job));
    if (queued_.size() == 1) {
      curl_multi_wakeup(multi_);
    }
  }

 private:
  std::vector<Job> TakeQueued() {
    const std::lock_guard lock(mutex_);
    return std::exchange(queued_, {});
  }

  void Run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      for (Job& job : TakeQueued()) {
        CURL* handle = job.transfer->handle();
        curl_multi_add_handle(multi_, handle);
        running_.emplace(handle, std::move(job));
      }
      int count = 0;
      curl_multi_perform(multi_, &count);
      while (const CURLMsg* message = curl_multi_info_read(multi_, &count)) {
        const auto finished = running_.extract(message->easy_handle);
        Response response = finished.mapped().transfer->Finish(message->data.result);
        curl_multi_remove_handle(multi_, finished.key());
        finished.mapped().on_response(std::move(response));
      }
      curl_multi_poll(multi_, nullptr, 0, 1000, nullptr);
    }
  }

  CURLM* multi_ = nullptr;
  std::map<CURL*, Job> running_;  // Only the worker thread uses this.
  std::mutex mutex_;
  std::vector<Job> queued_;
  std::jthread thread_;
};

Fetcher::Fetcher() : transfers_(std::make_unique<Transfers>()) {}
Fetcher::~Fetcher() = default;

void Fetcher::Fetch(Request request, std::function<void(Response)> on_response) {
  transfers_->Add({std::make_unique<Transfer>(std::move(request)), std::move(on_response)});
}

Response FetchNow(Request request, std::stop_token stop) {
  InitializeCurl();
  Transfer transfer(std::move(request));
  curl_easy_setopt(transfer.handle(), CURLOPT_XFERINFOFUNCTION, AbortIfStopped);
  curl_easy_setopt(transfer.handle(), CURLOPT_XFERINFODATA, &stop);
  curl_easy_setopt(transfer.handle(), CURLOPT_NOPROGRESS, 0L);
  return transfer.Finish(curl_easy_perform(transfer.handle()));
}

bool LooksLikeUrl(const std::string& text) {
  return text.find("://") != std::string::npos;
}

Result<std::string> ParseHost(const std::string& url, const std::string& field) {
  const Result<Url> parts = ParseUrl(url, field);
  if (!parts.ok()) {
    return parts.error();
  }
  return Lower(GetPart(*parts, CURLUPART_HOST));
}

Result<RequestTarget> ParseTarget(const std::string& url, const std::string& field) {
  const Result<Url> parts = ParseUrl(url, field);
  if (!parts.ok()) {
    return parts.error();
  }
  const std::string port = GetPart(*parts, CURLUPART_PORT, CURLU_NO_DEFAULT_PORT);
  return RequestTarget{
      Lower(GetPart(*parts, CURLUPART_HOST, CURLU_PUNYCODE)) + (port.empty() ? "" : ":" + port),
      GetPart(*parts, CURLUPART_PATH, CURLU_URLENCODE), GetPart(*parts, CURLUPART_QUERY)};
}

std::string PercentEncode(const std::string& text) {
  const std::unique_ptr<char, void (*)(void*)> escaped(
      curl_easy_escape(nullptr, text.c_str(), static_cast<int>(text.size())), curl_free);
  return escaped.get();
}

}  // namespace holdfast::fetch
