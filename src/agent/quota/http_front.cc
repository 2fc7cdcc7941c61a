#include "agent/quota/http_front.h"

#include <chrono>
#include <cstddef>
#include <optional>
#include <random>
#include <utility>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>

#include "agent/quota/limit_response.h"
#include "agent/quota/listener.h"

namespace holdfast::agent {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using boost::asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t kHeaderBytes = std::size_t{16} * 1024;
constexpr std::size_t kBodyBytes = std::size_t{4} * 1024;
constexpr std::chrono::seconds kIdleTime{60};
constexpr std::chrono::seconds kWriteTime{10};
constexpr std::chrono::seconds kLingerTime{1};

// Lives as long as one of its operations is on its way.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(const HttpFront::Answer& answer, const net::ConnectionLimiter& limiter,
             tcp::socket&& socket, Listener::Place place)
      : place_(std::move(place)), answer_(answer), limiter_(limiter), stream_(std::move(socket)) {}

  void Read() {
    parser_.emplace();
    parser_->header_limit(kHeaderBytes);
    parser_->body_limit(kBodyBytes);
    stream_.expires_after(kIdleTime);
    beast::http::async_read(
        stream_, buffer_, *parser_,
        [self = shared_from_this()](const error_code& error, std::size_t /*bytes*/) {
          self->OnRead(error);
        });
  }

 private:
  void OnRead(const error_code& error) {
    if (error == beast::error::timeout && parser_->got_some()) {
      return limiter_.RecordTimeout("a request");
    }
    if (error == beast::http::error::body_limit) {
      return Write(Closing(InvalidArgument("body", "4096 bytes", "the body is too long"), 413));
    }
    if (error == beast::http::error::header_limit) {
      return Write(
          Closing(InvalidArgument("header", "16384 bytes", "the header is too long"), 431));
    }
    if (error == beast::http::error::end_of_stream ||
        error == beast::http::error::partial_message) {
      return;
    }
    if (error) {
      const auto& of_parser = beast::http::make_error_code(beast::http::error::bad_method);
      if (error.category() == of_parser.category()) {
        Write(Closing(InvalidArgument("request", "HTTP/1.1", "not HTTP/1.1: " + error.message()),
                      400));
      }
      return;
    }
    auto& message = parser_->get();
    const auto text = [](beast::string_view view) { return std::string(view); };
    http::HttpResponse response =
        answer_({.method = text(message.method_string()),
                 .target = text(message.target()),
                 .content_type = text(message[beast::http::field::content_type]),
                 .pool_header = text(message["X-Holdfast-Pool"]),
                 .cost_header = text(message["X-Holdfast-Cost"]),
                 .body = std::move(message.body())});
    response.close = !message.keep_alive();
    if (message.method() == beast::http::verb::head) {
      response.close = true;  // what follows would be taken for the body of another answer
    }
    Write(std::move(response));
  }

  static http::HttpResponse Closing(const Error& error, int status) {
    http::HttpResponse response = http::ProblemResponse(error, status);
    response.close = true;
    return response;
  }

  void Write(http::HttpResponse&& response) {
    response.headers.emplace_back(
        "Date", http::HttpDate(WallTime(std::chrono::system_clock::now().time_since_epoch())));
    out_ = http::Serialize(response);
    stream_.expires_after(kWriteTime);
    asio::async_write(stream_, asio::buffer(out_),
                      [self = shared_from_this(), close = response.close](const error_code& error,
                                                                          std::size_t /*bytes*/) {
                        if (!error) {
                          return close ? self->Linger() : self->Read();
                        }
                        if (error == beast::error::timeout) {
                          self->limiter_.RecordTimeout("the client to read");
                        }
                      });
  }

  // A socket that is closed with bytes of the client unread takes the answer back.
  void Linger() {
    error_code ignored;
    stream_.socket().shutdown(tcp::socket::shutdown_send, ignored);
    stream_.expires_after(kLingerTime);
    Drain();
  }

  void Drain() {
    buffer_.clear();
    stream_.async_read_some(
        buffer_.prepare(kBodyBytes),
        [self = shared_from_this()](const error_code& error, std::size_t /*bytes*/) {
          if (!error) {
            self->Drain();
          }
        });
  }

  const Listener::Place place_;
  const HttpFront::Answer& answer_;
  const net::ConnectionLimiter& limiter_;
  beast::tcp_stream stream_;
  beast::flat_buffer buffer_{kHeaderBytes + kBodyBytes};
  std::optional<beast::http::request_parser<beast::http::string_body>> parser_;
  std::string out_;
};

Error WhyInVain(const std::string& pool, client::PoolAvailability why) {
  return why == client::PoolAvailability::kUnknownPool
             ? Error{ErrorCode::kNotFound,
                     "there is no pool " + pool + ": make it with `holdfast quota create`", "pool",
                     "a pool of the service"}
             : Error{ErrorCode::kNotFound,
                     "the pool " + pool + " has no region of this agent: `holdfast quota get " +
                         pool + "` shows those that it has",
                     "region", "a region of the pool"};
}

}  // namespace

class HttpFront::Impl {
 public:
  explicit Impl(Answer answer) : answer_(std::move(answer)) {}

  Status Listen(const std::string& listen) { return listener_.Listen(listen); }
  const std::string& address() const { return listener_.address(); }

 private:
  const Answer answer_;  // before the listener, whose connections use it
  Listener listener_{"http", net::Priority::kHigh, http::ConnectionRefusal,
                     [this](TcpSocket&& socket, Listener::Place place) {
                       std::make_shared<Connection>(answer_, listener_.limiter(), std::move(socket),
                                                    std::move(place))
                           ->Read();
                     }};
};

Result<std::unique_ptr<HttpFront>> HttpFront::Start(const std::string& listen, Answer answer) {
  auto impl = std::make_unique<Impl>(std::move(answer));
  if (const Status listening = impl->Listen(listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<HttpFront>(new HttpFront(std::move(impl)));
}

HttpFront::HttpFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpFront::~HttpFront() = default;

const std::string& HttpFront::address() const {
  return impl_->address();
}

HttpFront::Answer AnswersOf(Agent& agent) {
  const auto decide = [&agent](const std::string& pool, MilliTokens cost) {
    const Result<std::vector<TakeResult>> taken = agent.Take({{pool, cost}});
    if (!taken.ok()) {
      return http::ProblemResponse(taken.error());
    }
    const TakeResult& answer = taken->front();
    if (!answer.decision.admitted && answer.availability != client::PoolAvailability::kAvailable) {
      return http::ProblemResponse(WhyInVain(pool, answer.availability));
    }
    thread_local std::minstd_rand random{std::random_device{}()};
    const double chance = std::uniform_real_distribution<double>(0, 1)(random);
    return MakeLimitResponse(answer.decision, answer.lease, chance);
  };
  return [&agent, decide](const HttpApiRequest& question) {
    return HandleHttpApiRequest(question, decide, [&agent] { return agent.Metrics(); });
  };
}

}  // namespace holdfast::agent
