#include "tools/demo/quota/quota_load.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>
#include <fmt/format.h>

#include "common/base/check.h"

namespace holdfast::demo {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using SteadyTime = std::chrono::steady_clock::time_point;

// A few expensive requests give the same token rate as many cheap ones, with less CPU time.
constexpr std::uint64_t kTokensPerRequest = 10;
// A client that falls further behind its schedule than this skips the requests that it has missed.
constexpr std::chrono::milliseconds kMaxLag{100};
constexpr std::chrono::milliseconds kReconnectDelay{100};
constexpr std::chrono::seconds kResponseTimeout{5};

tcp::endpoint OnLoopback(int port) {
  return {asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(port)};
}

// Passes the responses of all agents to the demo's main thread.
class ResponseQueue {
 public:
  explicit ResponseQueue(SteadyTime begin) : begin_(begin) {}
  void Add(QuotaResponse response, SteadyTime sent) {
    const std::lock_guard lock(mutex_);
    response.sent = sent - begin_;
    response.received = std::chrono::steady_clock::now() - begin_;
    responses_.push_back(response);
  }
  std::vector<QuotaResponse> TakeResponses() {
    const std::lock_guard lock(mutex_);
    return std::exchange(responses_, {});
  }

 private:
  const SteadyTime begin_;
  std::mutex mutex_;
  std::vector<QuotaResponse> responses_;
};

// Sends the requests to one agent, and reconnects after any error.
class AgentClient {
 public:
  AgentClient(asio::io_context& io, std::size_t region, int port, const std::string& pool,
              ResponseQueue& responses)
      : region_(region), agent_(OnLoopback(port)), responses_(responses), stream_(io), timer_(io) {
    request_.method(http::verb::post);
    request_.target("/v1/allow");
    request_.set(http::field::host, "127.0.0.1");
    request_.set(http::field::content_type, "application/json");
    request_.body() = fmt::format(R"({{"pool":"{}","cost":{}}})", pool, kTokensPerRequest);
    request_.prepare_payload();
  }

  void SetRate(MilliTokens rate) {
    HF_CHECK(rate > 0, "a client has a positive demand");
    const bool idle = interval_ == Duration::zero();
    interval_ = Duration(
        static_cast<std::int64_t>(1e9 * kTokensPerRequest * kOneToken / static_cast<double>(rate)));
    if (idle) {
      next_ = std::chrono::steady_clock::now();
      Connect();
    }
  }

 private:
  void Connect() {
    stream_.expires_after(kResponseTimeout);
    stream_.async_connect(agent_, [this](const error_code& error) {
      if (error) {
        return ConnectLater();
      }
      error_code ignored;
      stream_.socket().set_option(tcp::no_delay(true), ignored);
      ScheduleRequest();
    });
  }

  void ConnectLater() {
    stream_.close();
    buffer_.clear();
    timer_.expires_after(kReconnectDelay);
    timer_.async_wait([this](const error_code& /*error*/) { Connect(); });
  }

  void ScheduleRequest() {
    next_ = std::max(next_ + interval_, std::chrono::steady_clock::now() - kMaxLag);
    timer_.expires_at(next_);
    timer_.async_wait([this](const error_code& /*error*/) { Send(); });
  }

  void Send() {
    sent_at_ = std::chrono::steady_clock::now();
    stream_.expires_after(kResponseTimeout);
    http::async_write(stream_, request_, [this](const error_code& error, std::size_t /*bytes*/) {
      return error ? ConnectLater() : Receive();
    });
  }

  void Receive() {
    response_.emplace();
    http::async_read(stream_, buffer_, *response_,
                     [this](const error_code& error, std::size_t /*bytes*/) {
                       if (error) {
                         return ConnectLater();
                       }
                       RecordResponse();
                       ScheduleRequest();
                     });
  }

  void RecordResponse() {
    const boost::beast::string_view policy = (*response_)["RateLimit-Policy"];
    // An agent without a lease responds with 503, but still reports the size of its last lease.
    const bool leased = response_->result() != http::status::service_unavailable;
    responses_.Add({.region = region_,
                    .sent = {},
                    .received = {},
                    .cost = kTokensPerRequest * kOneToken,
                    .admitted = response_->result() == http::status::ok,
                    .leased = leased ? ParseLeasedRate({policy.data(), policy.size()}) : 0},
                   sent_at_);
  }

  const std::size_t region_;
  const tcp::endpoint agent_;
  ResponseQueue& responses_;
  boost::beast::tcp_stream stream_;
  asio::steady_timer timer_;
  boost::beast::flat_buffer buffer_;
  http::request<http::string_body> request_;
  std::optional<http::response<http::string_body>> response_;
  Duration interval_{};  // The time between two requests. It is zero until SetRate is called.
  SteadyTime next_;
  SteadyTime sent_at_;
};

}  // namespace

MilliTokens ParseLeasedRate(std::string_view policy) {
  constexpr std::string_view kBegin = "\"rate\";q=";
  constexpr std::string_view kMinute = ";w=60";
  if (!policy.starts_with(kBegin)) {
    return 0;
  }
  policy.remove_prefix(kBegin.size());
  std::uint64_t tokens = 0;
  const char* const end = policy.data() + policy.size();
  const auto [rest, error] = std::from_chars(policy.data(), end, tokens);
  const bool is_valid =
      error == std::errc() &&
      std::string_view(rest, static_cast<std::size_t>(end - rest)).starts_with(kMinute);
  return is_valid ? tokens * kOneToken / 60 : 0;
}

// Owns the thread and everything that runs on it.
class QuotaLoad::Loop {
 public:
  Loop(const std::vector<int>& ports, const std::string& pool, SteadyTime begin)
      : responses_(begin) {
    for (const int port : ports) {
      clients_.emplace_back(io_, clients_.size(), port, pool, responses_);
    }
    thread_ = std::thread([this] { io_.run(); });
  }
  ~Loop() {
    io_.stop();
    thread_.join();
  }
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  void SetRates(const std::vector<MilliTokens>& rates) {
    HF_CHECK(rates.size() == clients_.size(), "there is one rate for each agent");
    asio::post(io_, [this, rates] {
      auto rate = rates.begin();
      for (AgentClient& agent_client : clients_) {
        agent_client.SetRate(*rate++);
      }
    });
  }
  std::vector<QuotaResponse> TakeResponses() { return responses_.TakeResponses(); }

 private:
  ResponseQueue responses_;
  asio::io_context io_{1};
  const asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  std::list<AgentClient> clients_;
  std::thread thread_;
};

QuotaLoad::QuotaLoad(const std::vector<int>& ports, const std::string& pool, SteadyTime begin)
    : loop_(std::make_unique<Loop>(ports, pool, begin)) {}
QuotaLoad::~QuotaLoad() = default;

void QuotaLoad::SetRates(const std::vector<MilliTokens>& rates) {
  loop_->SetRates(rates);
}

std::vector<QuotaResponse> QuotaLoad::TakeResponses() {
  return loop_->TakeResponses();
}

}  // namespace holdfast::demo
