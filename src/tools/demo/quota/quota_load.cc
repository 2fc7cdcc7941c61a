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

namespace holdfast::cli {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using SteadyTime = std::chrono::steady_clock::time_point;

// Few requests that cost much: the machine has other things to do.
constexpr std::uint64_t kTokensOfRequest = 10;
// Who is later than that with a request leaves out what should have come meanwhile.
constexpr std::chrono::milliseconds kCatchUp{100};
constexpr std::chrono::milliseconds kConnectAgain{100};
constexpr std::chrono::seconds kAnswerTime{5};

tcp::endpoint OnLoopback(int port) {
  return {asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(port)};
}

// Those of all agents, for the thread that judges them.
class Answers {
 public:
  explicit Answers(SteadyTime begin) : begin_(begin) {}
  void Add(QuotaAnswer answer, SteadyTime asked) {
    const std::lock_guard lock(mutex_);
    answer.asked = asked - begin_;
    answer.answered = std::chrono::steady_clock::now() - begin_;
    answers_.push_back(answer);
  }
  std::vector<QuotaAnswer> Take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(answers_, {});
  }

 private:
  const SteadyTime begin_;
  std::mutex mutex_;
  std::vector<QuotaAnswer> answers_;
};

// The requests to one agent.
class Asker {
 public:
  Asker(asio::io_context& io, std::size_t region, int port, const std::string& pool,
        Answers& answers)
      : region_(region), agent_(OnLoopback(port)), answers_(answers), stream_(io), timer_(io) {
    request_.method(http::verb::post);
    request_.target("/v1/allow");
    request_.set(http::field::host, "127.0.0.1");
    request_.set(http::field::content_type, "application/json");
    request_.body() = fmt::format(R"({{"pool":"{}","cost":{}}})", pool, kTokensOfRequest);
    request_.prepare_payload();
  }

  void SetRate(MilliTokens rate) {
    const bool idle = pause_ == Duration::zero();
    pause_ = Duration(
        static_cast<std::int64_t>(1e9 * kTokensOfRequest * kOneToken / static_cast<double>(rate)));
    if (idle) {
      next_ = std::chrono::steady_clock::now();
      Connect();
    }
  }

 private:
  void Connect() {
    stream_.expires_after(kAnswerTime);
    stream_.async_connect(agent_, [this](const error_code& error) {
      if (error) {
        return ConnectLater();
      }
      error_code ignored;
      stream_.socket().set_option(tcp::no_delay(true), ignored);
      Wait();
    });
  }

  void ConnectLater() {
    stream_.close();
    buffer_.clear();
    timer_.expires_after(kConnectAgain);
    timer_.async_wait([this](const error_code& /*error*/) { Connect(); });
  }

  void Wait() {
    next_ = std::max(next_ + pause_, std::chrono::steady_clock::now() - kCatchUp);
    timer_.expires_at(next_);
    timer_.async_wait([this](const error_code& /*error*/) { Send(); });
  }

  void Send() {
    asked_ = std::chrono::steady_clock::now();
    stream_.expires_after(kAnswerTime);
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
                       Note();
                       Wait();
                     });
  }

  void Note() {
    const boost::beast::string_view policy = (*response_)["RateLimit-Policy"];
    // Without a lease the agent still tells the size of its last one.
    const bool leased = response_->result() != http::status::service_unavailable;
    answers_.Add({.region = region_,
                  .asked = {},
                  .answered = {},
                  .cost = kTokensOfRequest * kOneToken,
                  .admitted = response_->result() == http::status::ok,
                  .leased = leased ? LeasedRate({policy.data(), policy.size()}) : 0},
                 asked_);
  }

  const std::size_t region_;
  const tcp::endpoint agent_;
  Answers& answers_;
  boost::beast::tcp_stream stream_;
  asio::steady_timer timer_;
  boost::beast::flat_buffer buffer_;
  http::request<http::string_body> request_;
  std::optional<http::response<http::string_body>> response_;
  Duration pause_{};  // between two requests; zero: nothing was asked for yet
  SteadyTime next_;
  SteadyTime asked_;
};

}  // namespace

MilliTokens LeasedRate(std::string_view policy) {
  constexpr std::string_view kBegin = "\"rate\";q=";
  constexpr std::string_view kMinute = ";w=60";
  if (!policy.starts_with(kBegin)) {
    return 0;
  }
  policy.remove_prefix(kBegin.size());
  std::uint64_t tokens = 0;
  const char* const end = policy.data() + policy.size();
  const auto [rest, error] = std::from_chars(policy.data(), end, tokens);
  const bool whole =
      error == std::errc() &&
      std::string_view(rest, static_cast<std::size_t>(end - rest)).starts_with(kMinute);
  return whole ? tokens * kOneToken / 60 : 0;
}

// The thread, and what belongs to it.
class QuotaLoad::Loop {
 public:
  Loop(const std::vector<int>& ports, const std::string& pool, SteadyTime begin) : answers_(begin) {
    for (const int port : ports) {
      askers_.emplace_back(io_, askers_.size(), port, pool, answers_);
    }
    thread_ = std::thread([this] { io_.run(); });
  }
  ~Loop() {
    io_.stop();
    thread_.join();
  }
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  void Ask(const std::vector<MilliTokens>& rates) {
    asio::post(io_, [this, rates] {
      auto rate = rates.begin();
      for (Asker& asker : askers_) {
        asker.SetRate(*rate++);
      }
    });
  }
  std::vector<QuotaAnswer> Take() { return answers_.Take(); }

 private:
  Answers answers_;
  asio::io_context io_{1};
  const asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  std::list<Asker> askers_;
  std::thread thread_;
};

QuotaLoad::QuotaLoad(const std::vector<int>& ports, const std::string& pool, SteadyTime begin)
    : loop_(std::make_unique<Loop>(ports, pool, begin)) {}
QuotaLoad::~QuotaLoad() = default;

void QuotaLoad::Ask(const std::vector<MilliTokens>& rates) {
  loop_->Ask(rates);
}

std::vector<QuotaAnswer> QuotaLoad::Take() {
  return loop_->Take();
}

}  // namespace holdfast::cli
