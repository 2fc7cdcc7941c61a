#include "agent/quota/resp_front.h"

#include <cstddef>
#include <cstring>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>

#include "agent/quota/listener.h"
#include "agent/quota/resp_talk.h"
#include "client/library/wire.h"
#include "common/base/clock.h"
#include "service/front/resp/resp_front.h"

namespace holdfast::agent {
namespace {

using boost::asio::ip::tcp;
using ErrorOf = boost::system::error_code;

constexpr std::size_t kFirstInputBytes = std::size_t{4} << 10U;
// No command of ours is nearly as long.
constexpr std::size_t kInputBytesMax = std::size_t{64} << 10U;
constexpr std::chrono::milliseconds kRetryEach{10};
constexpr Duration kHurryEach = Millis(50);
constexpr std::chrono::seconds kRespLingerTime{1};
constexpr Duration kStallCheckInterval = Seconds(1);
constexpr Duration kCallTime = ThrottlePools::kPatience;

// What the service has said, on its way from the thread of the agent to that of the front.
class Mailbox {
 public:
  using Letter = std::function<void(ThrottlePools&, BootTime now)>;

  void Post(Letter letter) {
    const std::lock_guard lock(mutex_);
    letters_.push_back(std::move(letter));
  }
  std::vector<Letter> Take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(letters_, {});
  }

 private:
  std::mutex mutex_;
  std::vector<Letter> letters_;
};

// Carries the calls of the pools to the service.
class Clerk {
 public:
  Clerk(Agent& agent, const RespFront::Options& options)
      : agent_(agent),
        name_space_(options.name_space),
        desk_{[&agent](const std::string& pool, MilliTokens cost) -> Result<Taken> {
                auto taken = agent.Take({{pool, cost}});
                return taken.ok() ? Result<Taken>(taken->front()) : taken.error();
              },
              ThrottlePools(options.pools)} {}

  RespDesk& desk() { return desk_; }

  // One step of a talk, between the letters that it may need and those that it sends. False: an
  // answer waits.
  template <typename Step>
  bool Attend(const RespTalk& talk, const Step& step) {
    const BootTime now = BootNow();
    Receive(now);
    step(now);
    Send();
    if (talk.waits()) {
      Hurry(now);
    }
    return !talk.waits();
  }

 private:
  // However many connections wait.
  void Hurry(BootTime now) {
    if (now >= hurry_at_) {
      hurry_at_ = now + kHurryEach;
      agent_.Hurry();
    }
  }

  void Receive(BootTime now) {
    for (const Mailbox::Letter& letter : mailbox_->Take()) {
      letter(desk_.pools, now);
    }
  }

  void Send() {
    for (const ThrottlePools::Call& call : desk_.pools.TakeCalls()) {
      if (call.set.has_value()) {
        Ask(call.pool, client::EncodeSetPool(name_space_, call.pool, *call.set),
            client::DecodeSetPool, &ThrottlePools::OnSet);
      } else {
        Ask(call.pool, client::EncodeDescribePool(name_space_, call.pool),
            client::DecodeDescribePool, &ThrottlePools::OnDescribed);
      }
    }
  }

  template <typename Answer>
  void Ask(const std::string& pool, client::RawRequest&& request,
           Result<Answer> (*decode)(std::string_view),
           void (ThrottlePools::*deliver)(const std::string&, const Result<Answer>&, BootTime)) {
    agent_.Ask(
        std::move(request), kCallTime,
        [mailbox = mailbox_, pool, decode, deliver](const Result<std::string>& body) {
          mailbox->Post(
              [pool, deliver, answer = body.ok() ? decode(*body) : Result<Answer>(body.error())](
                  ThrottlePools& pools, BootTime now) { (pools.*deliver)(pool, answer, now); });
        });
  }

  Agent& agent_;
  const std::string name_space_;
  RespDesk desk_;
  BootTime hurry_at_{};
  std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
};

// Reads, answers all that it has read, and reads again: so a client that does not take its answers
// is not read from. Lives as long as one of its operations is on its way.
class RespConnection : public std::enable_shared_from_this<RespConnection> {
 public:
  RespConnection(Clerk& clerk, const net::ConnectionLimiter& limiter, std::uint64_t id,
                 tcp::socket&& socket, Listener::Slot place)
      : place_(std::move(place)),
        clerk_(clerk),
        limiter_(limiter),
        talk_(clerk.desk(), id),
        socket_(std::move(socket)),
        retry_(socket_.get_executor()),
        stall_check_(socket_.get_executor()) {
    ErrorOf ignored;
    socket_.set_option(boost::asio::socket_base::keep_alive(true), ignored);
    input_.resize(kFirstInputBytes);
  }

  void Start() {
    ScheduleStallCheck();
    Read();
  }

 private:
  // A periodic check costs requests nothing, unlike a timer for each read and write.
  void ScheduleStallCheck() {
    stall_check_.expires_after(kStallCheckInterval);
    stall_check_.async_wait([weak = weak_from_this()](const ErrorOf& error) {
      if (const auto self = weak.lock(); self != nullptr && !error) {
        self->CheckForStall();
      }
    });
  }

  void CheckForStall() {
    const bool waits_for_client = writing_ || (filled_ > 0 && !talk_.waits());
    stalled_for_ = waits_for_client ? stalled_for_ + kStallCheckInterval : Duration::zero();
    if (stalled_for_ <= net::kSlowClientTimeout) {
      return ScheduleStallCheck();
    }
    limiter_.RecordTimeout(writing_ ? "the client to read" : "a request");
    ErrorOf ignored;
    socket_.close(ignored);
  }

  void Read() {
    if (filled_ == input_.size()) {
      if (filled_ >= kInputBytesMax) {
        out_ = "-ERR Protocol error: too big request, the limit is 64 KiB\r\n";
        return Write(/*is_last=*/true);
      }
      input_.resize(2 * filled_);
    }
    socket_.async_read_some(boost::asio::buffer(input_.data() + filled_, input_.size() - filled_),
                            [self = shared_from_this()](const ErrorOf& error, std::size_t size) {
                              if (!error) {
                                self->filled_ += size;
                                self->Answer(&RespConnection::TakeCommands);
                              }
                            });
  }

  void TakeCommands(BootTime now) {
    const std::size_t taken = talk_.Read({input_.data(), filled_}, now);
    stalled_for_ = taken > 0 ? Duration::zero() : stalled_for_;
    filled_ -= taken;
    std::memmove(input_.data(), input_.data() + taken, filled_);
  }
  void TryAgain(BootTime now) { talk_.Retry(now); }

  void Answer(void (RespConnection::*step)(BootTime)) {
    if (!clerk_.Attend(talk_, std::bind_front(step, this))) {
      return AnswerLater();
    }
    out_ = talk_.TakeAnswers();
    Write(talk_.is_over());
  }

  void AnswerLater() {
    retry_.expires_after(kRetryEach);
    retry_.async_wait([self = shared_from_this()](const ErrorOf& error) {
      if (!error) {
        self->Answer(&RespConnection::TryAgain);
      }
    });
  }

  void Write(bool is_last) {
    if (out_.empty()) {
      return is_last ? Linger() : Read();
    }
    writing_ = true;
    boost::asio::async_write(
        socket_, boost::asio::buffer(out_),
        [self = shared_from_this(), is_last](const ErrorOf& error, std::size_t /*bytes*/) {
          self->writing_ = false;
          if (!error) {
            return is_last ? self->Linger() : self->Read();
          }
        });
  }

  // A socket that is closed with bytes of the client unread takes the answer back.
  void Linger() {
    ErrorOf ignored;
    socket_.shutdown(tcp::socket::shutdown_send, ignored);
    retry_.expires_after(kRespLingerTime);
    retry_.async_wait([self = shared_from_this()](const ErrorOf& error) {
      if (!error) {
        ErrorOf also_ignored;
        self->socket_.close(also_ignored);
      }
    });
    Drain();
  }

  void Drain() {
    socket_.async_read_some(boost::asio::buffer(input_),
                            [self = shared_from_this()](const ErrorOf& error, std::size_t) {
                              if (error) {
                                self->retry_.cancel();
                              } else {
                                self->Drain();
                              }
                            });
  }

  const Listener::Slot place_;
  Clerk& clerk_;
  const net::ConnectionLimiter& limiter_;
  RespTalk talk_;
  tcp::socket socket_;
  boost::asio::steady_timer retry_;
  boost::asio::steady_timer stall_check_;
  Duration stalled_for_{};  // since the last complete command, while the client owes something
  bool writing_ = false;
  std::string input_;       // its size is the room for reading
  std::size_t filled_ = 0;  // of it
  std::string out_;
};

class QuotaGuest final : public resp::Guest {
 public:
  explicit QuotaGuest(std::shared_ptr<Clerk> clerk)
      : clerk_(std::move(clerk)), talk_(clerk_->desk(), 0) {}

  bool Takes(std::string_view name) const override { return RespTalk::IsOfQuota(name); }
  std::optional<std::string> Run(const std::vector<std::string_view>& arguments,
                                 int version) override {
    return Step([&](BootTime now) { talk_.Run(arguments, version, now); });
  }
  std::optional<std::string> Retry() override {
    return Step([&](BootTime now) { talk_.Retry(now); });
  }

 private:
  template <typename Do>
  std::optional<std::string> Step(const Do& step) {
    return clerk_->Attend(talk_, step) ? std::optional(talk_.TakeAnswers()) : std::nullopt;
  }

  const std::shared_ptr<Clerk> clerk_;
  RespTalk talk_;
};

}  // namespace

std::function<std::unique_ptr<resp::Guest>()> GuestsOf(Agent& agent,
                                                       const RespFront::Options& options) {
  return [clerk = std::make_shared<Clerk>(agent, options)] {
    return std::make_unique<QuotaGuest>(clerk);
  };
}

class RespFront::Impl {
 public:
  Impl(Agent& agent, const Options& options) : clerk_(agent, options) {}

  Status Listen(const std::string& listen) { return listener_.Listen(listen); }
  const std::string& address() const { return listener_.address(); }

 private:
  Clerk clerk_;  // before the listener, whose connections use it
  std::uint64_t connections_ = 0;
  Listener listener_{"resp", net::Priority::kLow,
                     [](const std::string& reason) { return resp::ConnectionRefusal(reason); },
                     [this](TcpSocket&& socket, Listener::Slot place) {
                       std::make_shared<RespConnection>(clerk_, listener_.limiter(), ++connections_,
                                                        std::move(socket), std::move(place))
                           ->Start();
                     }};
};

Result<std::unique_ptr<RespFront>> RespFront::Start(Agent& agent, const Options& options) {
  auto impl = std::make_unique<Impl>(agent, options);
  if (const Status listening = impl->Listen(options.listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<RespFront>(new RespFront(std::move(impl)));
}

RespFront::RespFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
RespFront::~RespFront() = default;

const std::string& RespFront::address() const {
  return impl_->address();
}

}  // namespace holdfast::agent
