// Tests HttpServer over real sockets. The server runs on a thread of its own, with a handler whose
// behaviour is chosen by the path of the request.
#include "common/http/http_server.h"

#include <array>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstdint>
#include <deque>
#include <future>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <boost/asio/ssl/context.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "common/http/handshake_pool.h"
#include "common/tls/certificates.h"

namespace holdfast::http {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// No wait of a passing test takes this long.
constexpr int kTestTimeoutSeconds = 30;
constexpr std::size_t kLargeBodyBytes = std::size_t{4} << 20U;

std::string Get(const std::string& path) {
  return "GET " + path + " HTTP/1.1\r\n\r\n";
}

class Client {
 public:
  explicit Client(FileDescriptor connected) : socket_(std::move(connected)) {
    const timeval limit{kTestTimeoutSeconds, 0};
    setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  }

  // Returns whether the handshake has succeeded. All later bytes are encrypted.
  bool StartTls() {
    static boost::asio::ssl::context context(boost::asio::ssl::context::tls_client);
    tls_.reset(SSL_new(context.native_handle()));
    SSL_set_fd(tls_.get(), socket_.get());
    return SSL_connect(tls_.get()) == 1;
  }

  Client& Send(const std::string& bytes) {
    if (tls_ != nullptr) {
      EXPECT_EQ(SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size())),
                std::ssize(bytes));
      return *this;
    }
    EXPECT_EQ(send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
    return *this;
  }
  // Returns the bytes up to and including `end`, or all that came before the server closed.
  std::string ReadUntil(const std::string& end) {
    while (unread_.find(end) == std::string::npos && Receive()) {
    }
    const std::size_t found = unread_.find(end);
    const std::size_t size = found == std::string::npos ? unread_.size() : found + end.size();
    return std::exchange(unread_, unread_.substr(size)).substr(0, size);
  }
  std::string ReadUntilClosed() {
    while (Receive()) {
    }
    return std::exchange(unread_, {});
  }
  void ShutDownSending() {
    tls_ != nullptr ? SSL_shutdown(tls_.get()) : shutdown(socket_.get(), SHUT_WR);
  }
  void Close() { socket_.Close(); }
  void Reset() {
    const linger at_once{1, 0};
    setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    Close();
  }

 private:
  bool Receive() {
    std::array<char, std::size_t{64} << 10U> piece{};
    const ssize_t received =
        tls_ != nullptr ? SSL_read(tls_.get(), piece.data(), static_cast<int>(piece.size()))
                        : recv(socket_.get(), piece.data(), piece.size(), 0);
    EXPECT_FALSE(received < 0 && errno == EAGAIN) << "the server is silent";
    unread_.append(piece.data(), received > 0 ? static_cast<std::size_t>(received) : 0);
    return received > 0;
  }

  FileDescriptor socket_;
  std::unique_ptr<SSL, decltype(&SSL_free)> tls_{nullptr, SSL_free};
  std::string unread_;
};

// Carries the events of the server's thread to the test.
class EventQueue {
 public:
  void Push(std::string event) {
    const std::lock_guard lock(mutex_);
    events_.push_back(std::move(event));
    pushed_.notify_one();
  }
  std::string Next() {
    std::unique_lock lock(mutex_);
    if (!pushed_.wait_for(lock, Seconds(kTestTimeoutSeconds), [&] { return !events_.empty(); })) {
      return "no event";
    }
    std::string event = std::move(events_.front());
    events_.pop_front();
    return event;
  }

 private:
  std::mutex mutex_;
  std::condition_variable pushed_;
  std::deque<std::string> events_;
};

class RecordingObserver final : public ExchangeObserver {
 public:
  RecordingObserver(EventQueue& events, bool is_long_poll)
      : events_(events), is_long_poll_(is_long_poll) {}

  void OnClosed() override { events_.Push("closed"); }
  bool IsLongPoll() const override { return is_long_poll_; }
  void OnPieceSent() override { events_.Push("piece sent"); }
  void OnStreamIdle() override { events_.Push("stream idle"); }

 private:
  EventQueue& events_;
  const bool is_long_poll_;
};

class TestHandler final : public RequestHandler {
 public:
  // /hold, /poll and /stream leave the request to the test, as `held`. Any other path is echoed in
  // angle brackets, with the body.
  void OnRequest(std::shared_ptr<Exchange> exchange) override {
    const std::string path = exchange->request().target;
    if (path == "/hold" || path == "/poll" || path == "/stream") {
      exchange->SetObserver(observers_.emplace_back(events, path != "/hold"));
      held = std::move(exchange);
      return path == "/stream" ? held->BeginStream(TextResponse("<1>")) : events.Push("held");
    }
    if (path == "/login") {
      exchange->MarkAuthenticated();
    } else if (path == "/bind") {
      exchange->DisableTimeouts();
    }
    const std::string padding(path == "/large" ? kLargeBodyBytes : 0, 'x');
    exchange->Respond(TextResponse(padding + "<" + path + exchange->request().body + ">"));
  }
  void OnStop() override { events.Push("stop"); }
  bool requires_authentication() const override { return needs_login; }

  EventQueue events;
  bool needs_login = false;
  std::shared_ptr<Exchange> held;

 private:
  std::list<RecordingObserver> observers_;
};

class HttpServerTest : public ::testing::Test {
 protected:
  ~HttpServerTest() override {
    if (thread.joinable()) {
      server->Stop(Duration::zero());
      thread.join();
    }
    handler.held.reset();
  }

  void Start(ServerOptions options = {}, ListenerOptions listener = {}) {
    options.timeout_check_interval = Millis(5);
    server.emplace(options, std::vector{listener});
    ASSERT_TRUE(server->Listen("127.0.0.1:0").ok());
    thread = std::thread([this] { server->Run(handler); });
  }

  Client Connect() {
    FileDescriptor descriptor(socket(AF_INET, SOCK_STREAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<std::uint16_t>(server->port()));
    EXPECT_EQ(connect(descriptor.get(), reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    return Client(std::move(descriptor));
  }

  // Returns a client whose request for this path has been served.
  Client ConnectAndGet(const std::string& path) {
    Client client = Connect();
    EXPECT_THAT(client.Send(Get(path)).ReadUntil(">"), EndsWith("<" + path + ">"));
    return client;
  }

  // Returns a client whose request is with the handler.
  Client ConnectAndHold(const std::string& path) {
    Client client = Connect();
    client.Send(Get(path));
    EXPECT_EQ(handler.events.Next(), "held");
    return client;
  }

  void RunOnServer(const std::function<void()>& task) {
    const auto done = std::make_shared<std::promise<void>>();
    std::future<void> finished = done->get_future();
    server->Post([&task, done] {
      task();
      done->set_value();
    });
    finished.wait();
  }

  void RespondToHeld() {
    RunOnServer([this] { handler.held->Respond(TextResponse("<late>")); });
  }

  TestHandler handler;
  std::optional<HttpServer> server;
  std::thread thread;
};

TEST_F(HttpServerTest, PipelinedRequestsWaitForTheResponseBeforeThem) {
  Start();
  Client client = Connect();
  client.Send(Get("/a") + Get("/hold") + Get("/b"));
  EXPECT_EQ(handler.events.Next(), "held");
  RespondToHeld();
  for (const char* body : {"</a>", "<late>", "</b>"}) {
    EXPECT_THAT(client.ReadUntil(">"), AllOf(StartsWith("HTTP/1.1 200 "), EndsWith(body)));
  }
}

TEST_F(HttpServerTest, AResponseToHeadHasALengthButNoBody) {
  Start();
  Client client = Connect();
  client.Send("HEAD /a HTTP/1.1\r\n\r\n" + Get("/b"));
  EXPECT_THAT(client.ReadUntil("\r\n\r\n"), HasSubstr("Content-Length: 4\r\n"));
  EXPECT_THAT(client.ReadUntil(">"), AllOf(StartsWith("HTTP/1.1 200 "), EndsWith("</b>")));
}

TEST_F(HttpServerTest, AsksForTheBodyIfTheClientExpectsThat) {
  Start();
  Client client = Connect();
  client.Send("PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  EXPECT_EQ(client.ReadUntil("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  EXPECT_THAT(client.Send("bc").ReadUntil(">"), EndsWith("</abc>"));
}

TEST_F(HttpServerTest, AResponseLargerThanTheSocketBufferArrivesWhole) {
  Start();
  const std::string response = Connect().Send("GET /large HTTP/1.0\r\n\r\n").ReadUntilClosed();
  const std::string body = response.substr(response.find("\r\n\r\n") + 4);
  EXPECT_TRUE(body == std::string(kLargeBodyBytes, 'x') + "</large>") << body.size();
}

TEST_F(HttpServerTest, AnUnreadableRequestGetsAProblemAndEndsTheConnection) {
  Start({.max_head_bytes = 100, .max_body_bytes = 10});
  const std::array<std::array<std::string, 3>, 4> cases = {{
      {"nonsense\r\n\r\n", "400", "request"},
      {Get("/" + std::string(200, 'x')), "431", "header"},
      // The client is still sending when the response is written.
      {"PUT / HTTP/1.1\r\nContent-Length: 50000\r\n\r\n" + std::string(50'000, 'x'), "413", "body"},
      {"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;" + std::string(20'000, 'x'), "400",
       "request"},
  }};
  for (const auto& [request, status, field] : cases) {
    EXPECT_THAT(Connect().Send(request).ReadUntilClosed(),
                AllOf(StartsWith("HTTP/1.1 " + status), HasSubstr("Connection: close\r\n"),
                      HasSubstr(R"("field":")" + field)));
  }
}

TEST_F(HttpServerTest, AClientThatHalfClosesStillGetsItsResponse) {
  Start();
  Client client = ConnectAndHold("/hold");
  client.ShutDownSending();
  RespondToHeld();
  EXPECT_THAT(client.ReadUntilClosed(), EndsWith("<late>"));
}

TEST_F(HttpServerTest, TheObserverLearnsOfAResetWhileNothingIsRead) {
  Start();
  ConnectAndHold("/hold").Reset();
  EXPECT_EQ(handler.events.Next(), "closed");
  RespondToHeld();
}

TEST_F(HttpServerTest, TheObserverLearnsThatALongPollWasAbandoned) {
  Start();
  ConnectAndHold("/poll").Close();
  EXPECT_EQ(handler.events.Next(), "closed");
  RespondToHeld();
  RunOnServer([this] { EXPECT_EQ(server->connections(), 0U); });
}

TEST_F(HttpServerTest, AStreamIsSentPieceByPieceAndEndsItsConnection) {
  Start();
  Client client = Connect();
  EXPECT_THAT(client.Send(Get("/stream") + Get("/ignored")).ReadUntil(">"),
              AllOf(Not(HasSubstr("Content-Length")), EndsWith("\r\n\r\n<1>")));
  for (const bool last : {false, true}) {
    ASSERT_EQ(handler.events.Next(), "piece sent");
    RunOnServer([&] { handler.held->SendPiece(last ? "<3>" : "<2>", last); });
  }
  EXPECT_EQ(client.ReadUntilClosed(), "<2><3>");
  EXPECT_EQ(handler.events.Next(), "closed");
}

TEST_F(HttpServerTest, TheObserverLearnsThatAStreamIsQuiet) {
  Start({.stream_idle_time = Millis(1)});
  Client client = Connect();
  client.Send(Get("/stream"));
  EXPECT_EQ(handler.events.Next(), "piece sent");
  EXPECT_EQ(handler.events.Next(), "stream idle");
}

TEST_F(HttpServerTest, ServesAnAdoptedUnixSocket) {
  Start();
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  Client client{FileDescriptor(ends[0])};
  RunOnServer([&] { EXPECT_TRUE(server->Adopt(FileDescriptor(ends[1]))); });
  EXPECT_THAT(client.Send(Get("/a")).ReadUntil(">"), EndsWith("</a>"));
}

TEST_F(HttpServerTest, AtTheLimitTheOldestIdleConnectionMakesRoom) {
  Start({}, {.max_connections = 3});
  Client busy = ConnectAndHold("/hold");
  Client oldest = Connect();
  Client newer = ConnectAndGet("/a");
  ConnectAndGet("/b");
  EXPECT_EQ(oldest.ReadUntilClosed(), "");
  EXPECT_THAT(newer.Send(Get("/c")).ReadUntil(">"), EndsWith("</c>"));
  RespondToHeld();
  EXPECT_THAT(busy.ReadUntil(">"), EndsWith("<late>"));
}

TEST_F(HttpServerTest, AtTheLimitANewConnectionIsRefusedIfEvictionIsOff) {
  Start({}, {.max_connections = 1, .evict_idle = false});
  Client first = ConnectAndGet("/a");
  EXPECT_THAT(Connect().ReadUntilClosed(),
              AllOf(StartsWith("HTTP/1.1 503 "), HasSubstr("the limit is 1")));
  EXPECT_THAT(first.Send(Get("/b")).ReadUntil(">"), EndsWith("</b>"));
}

TEST_F(HttpServerTest, ClosesAnIdleConnection) {
  Start({.idle_timeout = Millis(1)});
  EXPECT_EQ(Connect().ReadUntilClosed(), "");
}

TEST_F(HttpServerTest, ClosesAConnectionThatSendsSlowlyUnlessItsTimeoutsAreDisabled) {
  Start({.receive_timeout = Millis(1)});
  Client bound = ConnectAndGet("/bind");
  bound.Send("GET /a HT");
  EXPECT_EQ(Connect().Send("GET /a HT").ReadUntilClosed(), "");
  EXPECT_THAT(bound.Send("TP/1.1\r\n\r\n").ReadUntil(">"), EndsWith("</a>"));
}

TEST_F(HttpServerTest, ClosesAConnectionThatDoesNotRead) {
  Start({.send_timeout = Millis(1)});
  Client client = ConnectAndHold("/hold");
  RunOnServer(
      [this] { handler.held->Respond(TextResponse(std::string(8 * kLargeBodyBytes, 'x'))); });
  EXPECT_EQ(handler.events.Next(), "closed");
}

TEST_F(HttpServerTest, ClosesOnlyConnectionsThatDoNotAuthenticate) {
  handler.needs_login = true;
  Start({.auth_timeout = Seconds(1)});
  Client known = ConnectAndGet("/login");
  Client signing = Connect();
  signing.Send("PUT /login HTTP/1.1\r\nContent-Length: 1\r\n\r\n");
  // This connection is the youngest, so the others are past their time when it is closed.
  EXPECT_EQ(Connect().ReadUntilClosed(), "");
  EXPECT_THAT(known.Send(Get("/a")).ReadUntil(">"), EndsWith("</a>"));
  EXPECT_THAT(signing.Send("!").ReadUntil(">"), EndsWith("</login!>"));
}

TEST_F(HttpServerTest, AStopClosesIdleConnectionsAndFinishesOpenRequests) {
  Start();
  Client idle = ConnectAndGet("/a");
  Client busy = ConnectAndHold("/hold");
  RunOnServer([this] { EXPECT_TRUE(server->CheckReady().ok()); });
  server->Stop(Seconds(3600));
  EXPECT_EQ(handler.events.Next(), "stop");
  EXPECT_EQ(idle.ReadUntilClosed(), "");
  RunOnServer([this] { EXPECT_FALSE(server->CheckReady().ok()); });
  RespondToHeld();
  EXPECT_THAT(busy.ReadUntilClosed(), AllOf(HasSubstr("Connection: close"), EndsWith("<late>")));
  thread.join();
}

TEST_F(HttpServerTest, AStopWaitsNoLongerThanItsGrace) {
  Start();
  Client busy = ConnectAndHold("/hold");
  server->Stop(Millis(1));
  thread.join();
  server->CloseConnections();
  EXPECT_EQ(handler.events.Next(), "stop");
  EXPECT_EQ(handler.events.Next(), "closed");
  EXPECT_EQ(busy.ReadUntilClosed(), "");
}

// The test can hold the server's handshakes at their first step.
class TlsServerTest : public HttpServerTest {
 protected:
  ~TlsServerTest() override {
    ResumeHandshakes();
    server->Stop(Duration::zero());
    thread.join();
    handler.held.reset();
    server.reset();  // Its threads use the members of this class.
  }

  void StartWithTls(const ServerOptions& options = {}) {
    ASSERT_NE(std::signal(SIGPIPE, SIG_IGN), SIG_ERR);  // The client's OpenSSL uses write().
    const std::string key = *tls::CreatePrivateKey();
    const std::string certificate = *tls::CreateAuthorityCertificate("test", key, Seconds(3600));
    auto context = std::make_shared<boost::asio::ssl::context>(boost::asio::ssl::context::tls);
    context->use_certificate_chain(boost::asio::buffer(certificate));
    context->use_private_key(boost::asio::buffer(key), boost::asio::ssl::context::pem);
    SSL_CTX_set_client_hello_cb(context->native_handle(), OnClientHello, this);
    Start(options);
    RunOnServer([&] { server->UseTls(context); });
  }

  Client ConnectWithTls() {
    Client client = Connect();
    EXPECT_TRUE(client.StartTls());
    return client;
  }

  void HoldHandshakes() { holds_handshakes = true; }
  void ResumeHandshakes() {
    holds_handshakes = false;
    holds_handshakes.notify_all();
  }

  // Returns the first bytes that a client sends.
  static std::string ClientHello() {
    boost::asio::ssl::context context(boost::asio::ssl::context::tls_client);
    const std::unique_ptr<SSL, decltype(&SSL_free)> tls(SSL_new(context.native_handle()), SSL_free);
    SSL_set_bio(tls.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_connect(tls.get());
    std::string hello(BIO_ctrl_pending(SSL_get_wbio(tls.get())), '\0');
    BIO_read(SSL_get_wbio(tls.get()), hello.data(), static_cast<int>(hello.size()));
    return hello;
  }

  static int OnClientHello(SSL* /*tls*/, int* /*alert*/, void* argument) {
    auto& test = *static_cast<TlsServerTest*>(argument);
    ++test.hellos;
    if (test.holds_handshakes) {
      test.handler.events.Push("handshake held");
      test.holds_handshakes.wait(true);
    }
    return SSL_CLIENT_HELLO_SUCCESS;
  }

  std::atomic<bool> holds_handshakes = false;
  std::atomic<int> hellos = 0;
};

TEST_F(TlsServerTest, LargeAndPipelinedMessagesArriveWhole) {
  StartWithTls();
  Client client = ConnectWithTls();
  std::string body;
  for (int i = 0; body.size() < 300'000; ++i) {
    body += std::to_string(i) + ",";
  }
  client.Send("PUT /a HTTP/1.1\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
              body + Get("/large") + Get("/b"));
  EXPECT_TRUE(client.ReadUntil(">").ends_with("</a" + body + ">"));
  EXPECT_TRUE(
      client.ReadUntil(">").ends_with("\r\n" + std::string(kLargeBodyBytes, 'x') + "</large>"));
  EXPECT_THAT(client.ReadUntil(">"), AllOf(StartsWith("HTTP/1.1 200 "), EndsWith("</b>")));
}

TEST_F(TlsServerTest, AClientThatEndsItsInputStillGetsItsResponse) {
  StartWithTls();
  Client client = ConnectWithTls();
  client.Send(Get("/hold")).ShutDownSending();
  EXPECT_EQ(handler.events.Next(), "held");
  RespondToHeld();
  EXPECT_THAT(client.ReadUntilClosed(), EndsWith("<late>"));
}

TEST_F(TlsServerTest, APlainRequestEndsItsConnection) {
  StartWithTls();
  EXPECT_EQ(Connect().Send(Get("/a")).ReadUntilClosed(), "");
}

TEST_F(TlsServerTest, AnEstablishedConnectionIsServedDuringAHandshake) {
  StartWithTls();
  Client established = ConnectWithTls();
  EXPECT_THAT(established.Send(Get("/a")).ReadUntil(">"), EndsWith("</a>"));
  HoldHandshakes();
  std::future<Client> later = std::async(std::launch::async, [this] { return ConnectWithTls(); });
  EXPECT_EQ(handler.events.Next(), "handshake held");
  EXPECT_THAT(established.Send(Get("/b")).ReadUntil(">"), EndsWith("</b>"));
  ResumeHandshakes();
  EXPECT_THAT(later.get().Send(Get("/c")).ReadUntil(">"), EndsWith("</c>"));
}

TEST_F(TlsServerTest, AClientThatLeftTheBacklogCostsNoHandshake) {
  StartWithTls();
  RunOnServer([this] { Connect().Send(ClientHello()).Close(); });
  EXPECT_THAT(ConnectWithTls().Send(Get("/a")).ReadUntil(">"), EndsWith("</a>"));
  EXPECT_EQ(hellos, 1);
}

TEST_F(TlsServerTest, AConnectionCanTimeOutWhileItsHandshakeIsComputed) {
  StartWithTls({.receive_timeout = Millis(500)});
  HoldHandshakes();
  Client client = Connect();
  client.Send(ClientHello());
  EXPECT_EQ(client.ReadUntilClosed(), "");
  ResumeHandshakes();
}

// The only thread of its pool is busy until Release.
class BusyHandshakePool : public ::testing::Test {
 protected:
  using Stage = HandshakePool::Stage;

  BusyHandshakePool() {
    pool_.Run(
        Stage::kBegun, now, [this] { is_released_.wait(false); }, [](bool /*has_run*/) {});
  }

  void Add(Stage stage, const std::string& name, std::size_t count = 1) {
    for (pending_ += count; count > 0; --count) {
      pool_.Run(
          stage, now, [] {},
          [this, name](bool has_run) {
            (has_run ? ran : dropped).push_back(name);
            --pending_;
          });
    }
  }

  // Waits until all jobs are done.
  void Release() {
    is_released_ = true;
    is_released_.notify_all();
    while (pending_ > 0) {
      loop_.RunTurn(1);
    }
  }

  // This time is far ahead, so that the clock of the pool's threads finds no job late.
  BootTime now = BootNow() + Seconds(3600);
  std::vector<std::string> ran;
  std::vector<std::string> dropped;

 private:
  std::size_t pending_ = 0;
  std::atomic<bool> is_released_ = false;
  net::EventLoop loop_;
  HandshakePool pool_{loop_, /*max_threads=*/1};
};

TEST_F(BusyHandshakePool, DropsLateClientsOnlyWhileManyWait) {
  Add(Stage::kBegun, "begun");
  Add(Stage::kNew, "late", HandshakePool::kShortQueue - 1);
  now += HandshakePool::kWaitMax + Millis(1);
  Add(Stage::kNew, "new", 3);
  Release();
  EXPECT_THAT(dropped, ::testing::ElementsAre("late", "late"));
}

TEST_F(BusyHandshakePool, BoundsItsQueue) {
  Add(Stage::kNew, "oldest");
  Add(Stage::kNew, "burst", HandshakePool::kQueueMax);
  Release();
  EXPECT_THAT(dropped, ::testing::ElementsAre("oldest"));
}

TEST_F(BusyHandshakePool, BegunHandshakesAndThenTheNewestClientGoFirst) {
  Add(Stage::kNew, "oldest");
  Add(Stage::kBegun, "begun");
  Add(Stage::kNew, "newest");
  Release();
  EXPECT_THAT(ran, ::testing::ElementsAre("begun", "newest", "oldest"));
}

TEST_F(HttpServerTest, ADrainTakesNoMoreConnectionsThanItMay) {
  Start();
  std::array<Client, 3> clients = {ConnectAndGet("/a"), ConnectAndGet("/a"), ConnectAndGet("/a")};
  RunOnServer([this] { server->DrainConnections(2); });
  int kept = 0;
  for (Client& client : clients) {
    const std::string response = client.Send(Get("/b")).ReadUntil(">");
    kept += !response.empty() && response.find("Connection: close") == std::string::npos ? 1 : 0;
  }
  EXPECT_EQ(kept, 1);
}

}  // namespace
}  // namespace holdfast::http
