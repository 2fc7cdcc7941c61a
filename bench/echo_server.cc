// A server that does nothing but commit and respond. It shows what the network, gRPC and the disk
// cost without any lock service behind them, which bounds the rates in lock_targets.
//
// It takes the command line of `holdfast server`. Like that, it reads all requests that are ready,
// writes and syncs a preallocated file once, and then responds to them. Every request succeeds.
// Unlike that, it serves HTTP on the RESP address, with none of the HTTP server's code. That
// address can also have TLS, and commit to an etcd cluster instead of the file, as a bound for
// deployed.py.
#include <array>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/core.h>
#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "common/base/check.h"
#include "common/base/file_descriptor.h"
#include "common/base/text.h"
#include "common/grpc/server_call.h"
#include "common/http/http_server.h"
#include "common/net/listen.h"
#include "common/storage/posix_file_system.h"
#include "common/tls/session/server_session.h"
#include "common/tls/tls_context.h"
#include "etcdserverpb/rpc.grpc.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/stream.pb.h"
#include "tools/bench/channel.h"
#include "tools/bench/resp_wire.h"
#include "tools/load/wires.h"

namespace holdfast::bench {
namespace {

// Writes as much for each request as Holdfast's journal does.
class Log {
 public:
  explicit Log(const std::string& path) : file_(storage::PosixFileSystem().Create(path).value()) {
    HF_CHECK(file_->WriteAt(0, zeros_).ok() && file_->Sync().ok(), "the disk has room");
  }

  void Commit(std::size_t requests) {
    constexpr std::size_t kRequestsPerSector = 6;
    const std::size_t bytes = (requests / kRequestsPerSector + 1) * storage::kSectorBytes;
    offset_ = offset_ + bytes > zeros_.size() ? 0 : offset_;
    const Status written = file_->WriteAt(offset_, std::string_view(zeros_).substr(0, bytes));
    HF_CHECK(written.ok() && file_->Sync().ok(), "the disk works");
    offset_ += bytes;
  }

 private:
  const std::string zeros_ = std::string(std::size_t{1} << 20U, '\0');
  const std::unique_ptr<storage::File> file_;
  std::size_t offset_ = 0;
};

// Puts one key for each batch. Unlike a cluster, it has no conditions, and no standbys that watch.
class EtcdLog {
 public:
  EtcdLog(const std::string& member, const tls::TlsFiles& files)
      : stub_(etcdserverpb::KV::NewStub(MakeChannel(member, 0, files))) {}

  void Commit(std::size_t requests) {
    constexpr std::size_t kBytesPerRequest = 40;
    etcdserverpb::TxnRequest request;
    etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(fmt::format("/echo/{:016x}", ++index_));
    put.set_value(std::string(requests * kBytesPerRequest, 'x'));
    etcdserverpb::TxnResponse response;
    grpc::ClientContext context;
    HF_CHECK(stub_->Txn(&context, request, &response).ok(), "etcd works");
  }

 private:
  const std::unique_ptr<etcdserverpb::KV::Stub> stub_;
  std::uint64_t index_ = 0;
};

// Returns a response with Holdfast's header fields, so that a client has as much to read.
std::string HttpResponse(std::string_view body) {
  return fmt::format(
      "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nCache-Control: no-store\r\n"
      "X-Content-Type-Options: nosniff\r\nContent-Length: {}\r\n"
      "Date: Thu, 01 Jan 2026 00:00:00 GMT\r\nConnection: keep-alive\r\n\r\n{}",
      body.size(), body);
}

// Serves the commands of RespSystem::kRedis, and acquires and releases over HTTP.
class SocketEcho {
 public:
  struct Options {
    std::function<void(std::size_t requests)> commit;
    std::shared_ptr<boost::asio::ssl::context>
        tls;  // For the clients that want it. It may be null.
    // A commit to etcd takes so long that the fewest commits are the fastest.
    bool waits_for_all = false;
  };

  SocketEcho(const std::string& address, Options options)
      : listener_(net::Listen(address).value().descriptor), options_(std::move(options)) {
    Watch(listener_.get());
  }

  [[noreturn]] void Run() {
    constexpr int kWaitMillis = 10;
    while (true) {
      for (bool any = Poll(-1); any;) {
        const bool waits = options_.waits_for_all && requests_ > 0 && requests_ < clients_.size();
        any = Poll(waits ? kWaitMillis : 0);
      }
      if (requests_ > 0) {
        options_.commit(std::exchange(requests_, 0));
      }
      for (auto& [descriptor, replies] : replies_) {
        if (tls::ServerSession* session = clients_.at(descriptor).tls.get()) {
          session->Encrypt(replies);
          replies = std::exchange(session->outgoing(), {});
        }
        send(descriptor, replies.data(), replies.size(), MSG_NOSIGNAL);
      }
      replies_.clear();
    }
  }

 private:
  struct Client {
    FileDescriptor socket;
    std::unique_ptr<tls::ServerSession> tls;
    std::string input;
  };

  void Watch(int descriptor) const {
    epoll_event event{EPOLLIN, {.fd = descriptor}};
    HF_CHECK(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0, "epoll has room");
  }

  bool Poll(int millis) {
    std::array<epoll_event, 256> events;
    const int count = epoll_wait(epoll_.get(), events.data(), events.size(), millis);
    for (int i = 0; i < count; ++i) {
      const int descriptor = events[static_cast<std::size_t>(i)].data.fd;
      descriptor == listener_.get() ? Accept() : Read(descriptor);
    }
    return count > 0;
  }

  void Accept() {
    if (const int descriptor = accept(listener_.get(), nullptr, nullptr); descriptor >= 0) {
      const int on = 1;
      setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      clients_.emplace(descriptor, Client{FileDescriptor(descriptor), nullptr, {}});
      Watch(descriptor);
    }
  }

  void Read(int descriptor) {
    std::array<char, 16384> buffer;
    const ssize_t size = recv(descriptor, buffer.data(), buffer.size(), 0);
    if (size <= 0) {
      std::erase_if(replies_, [descriptor](const auto& owed) { return owed.first == descriptor; });
      clients_.erase(descriptor);
      return;
    }
    auto& [socket, session, input] = clients_.at(descriptor);
    const std::size_t offset = input.size();
    input.append(buffer.data(), static_cast<std::size_t>(size));
    if (session == nullptr && options_.tls != nullptr && tls::StartsHandshake(input)) {
      session = std::make_unique<tls::ServerSession>(options_.tls);
    }
    if (session != nullptr) {
      input.resize(offset + session->Decrypt(input, offset, input.size() - offset));
    }
    std::string& replies = replies_.emplace_back(descriptor, std::string()).second;
    std::string_view rest = input;
    while (rest.starts_with('*') ? AnswerResp(rest, replies) : AnswerHttp(rest, replies)) {
      ++requests_;
    }
    input.erase(0, input.size() - rest.size());
  }

  // These remove one request from the front of `in`, or return false if it is incomplete.
  static bool AnswerResp(std::string_view& in, std::string& replies) {
    // A command has the same encoding as a reply that is an array.
    std::optional<Reply> command = TakeReply(in);
    if (!command.has_value()) {
      return false;
    }
    const std::string_view name = TakeReply(command->text).value_or(Reply{}).text;
    replies += name == "SET"       ? "+OK\r\n"
               : name == "EVALSHA" ? ":1\r\n"
               : name == "SCRIPT"  ? "$1\r\n0\r\n"
                                   : "+PONG\r\n";
    return true;
  }

  bool AnswerHttp(std::string_view& in, std::string& replies) const {
    const bool is_acquire = in.starts_with("POST /v1/locks/acquire ");
    // A request is delimited like a response.
    if (!TakeHttpResponse(in).has_value()) {
      return false;
    }
    replies += is_acquire ? granted_ : released_;
    return true;
  }

  // Two names are misspelled, so that a client library does not take these for foreign responses.
  const std::string granted_ = HttpResponse(
      R"({"resourc_":"bench/10","request_i_":"00000000000000000000000000000000","granted":{)"
      R"("lease_id":"00000000000000000000000000000000","fencing_token":"100000",)"
      R"("provisional":false,"guarantee":"ADVISORY","lease_fp":"000000000000",)"
      R"("fence":"100000@bench/10","ttl":"30s","remaining":"30s",)"
      R"("expires_at":"2026-01-01T00:00:30.000000001Z"},"name":"bench/10"})");
  const std::string released_ =
      HttpResponse(R"({"released":true,"cause":"RELEASED","resourc_":"bench/10"})");
  const FileDescriptor epoll_{epoll_create1(EPOLL_CLOEXEC)};
  const FileDescriptor listener_;
  const Options options_;
  std::map<int, Client> clients_;
  std::vector<std::pair<int, std::string>> replies_;
  std::size_t requests_ = 0;
};

void Succeed(v1::AcquireResponse& response) {
  response.mutable_granted()->set_lease_id(std::string(32, 'a'));
}

void Succeed(v1::ReleaseResponse& response) {
  response.set_released(true);
}

// Serves acquires and releases as unary calls, and on streams that have one frame in flight.
class GrpcEcho final : public http::RequestHandler {
 public:
  GrpcEcho(const std::string& address, Log& log) : log_(log) {
    HF_CHECK(server_.Listen(address).ok(), "the gRPC port is free");
  }

  void Run() { server_.Run(*this); }

 private:
  // It deletes itself when its stream closes.
  class Call final : public rpc::ServerCall {
   public:
    Call(GrpcEcho& echo, std::shared_ptr<http::Http2Stream> stream)
        : ServerCall(std::move(stream), std::size_t{4} << 20U), echo_(echo) {}

    void Respond() {
      if (Is("/Stream")) {
        return RespondToFrame();
      }
      Is("/Acquire") ? RespondWith(v1::AcquireResponse()) : RespondWith(v1::ReleaseResponse());
    }

   private:
    bool Is(std::string_view method) const { return stream().request().target.ends_with(method); }

    void OnInput() override {
      while (Is("/Stream") ? Read(in_) : ReadRequest().has_value()) {
        echo_.ready_.push_back(this);
      }
    }

    void OnClosed() override {
      std::erase(echo_.ready_, this);
      delete this;
    }

    void RespondWith(auto response) {
      Succeed(response);
      Write(response);
      Finish({});
    }

    void RespondToFrame() {
      v1::ResultFrame out;
      for (const v1::Operation& operation : in_.operations()) {
        v1::OperationResult& result = *out.add_results();
        result.set_tag(operation.tag());
        if (operation.has_acquire()) {
          Succeed(*result.mutable_acquire());
        } else {
          Succeed(*result.mutable_release());
        }
      }
      Write(out);
    }

    GrpcEcho& echo_;
    v1::OperationFrame in_;
  };

  bool TakeStream(const std::shared_ptr<http::Http2Stream>& stream) override {
    new Call(*this, stream);
    return true;
  }

  void OnRequest(std::shared_ptr<http::Exchange> exchange) override {
    exchange->Respond(rpc::NotACallResponse());
  }

  void OnTurnEnd() override {
    if (!ready_.empty()) {
      log_.Commit(ready_.size());
    }
    for (Call* call : std::exchange(ready_, {})) {
      call->Respond();
    }
  }

  Log& log_;
  http::HttpServer server_{{}, {{.serves_http2 = true}}};
  std::vector<Call*> ready_;
};

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  namespace bench = holdfast::bench;
  std::string directory;
  std::string grpc_address;
  std::string resp_address;
  CLI::App app("Commit and respond to lock requests without deciding them.", "echo_server");
  CLI::App& server = *app.require_subcommand()->add_subcommand("server", "Run until a signal");
  server.add_option("--data-dir", directory, "New directory for the log")->required();
  server.add_option("--listen", grpc_address, "HOST:PORT for gRPC")->required();
  server.add_option("--resp", resp_address, "HOST:PORT for RESP and HTTP")->required();
  std::vector<std::string> settings;
  server.add_option("--set", settings, "tls.cert=FILE or tls.key=FILE, for the RESP address");
  std::string etcd_member;
  holdfast::tls::TlsFiles etcd_tls;
  server.add_option("--etcd", etcd_member, "HOST:PORT of etcd's leader, for the RESP address");
  server.add_option("--etcd-ca", etcd_tls.ca, "CA of etcd");
  server.add_option("--etcd-cert", etcd_tls.certificate, "Client certificate for etcd");
  server.add_option("--etcd-key", etcd_tls.key, "Key of that certificate");
  CLI11_PARSE(app, argc, argv);
  std::filesystem::create_directories(directory);
  bench::Log grpc_log(directory + "/grpc");
  bench::Log resp_log(directory + "/resp");
  bench::GrpcEcho grpc_echo(grpc_address, grpc_log);
  const std::jthread grpc_thread([&grpc_echo] { grpc_echo.Run(); });
  bench::SocketEcho::Options options;
  options.commit = std::bind_front(&bench::Log::Commit, &resp_log);
  if (!etcd_member.empty()) {
    options.commit = std::bind_front(&bench::EtcdLog::Commit,
                                     std::make_shared<bench::EtcdLog>(etcd_member, etcd_tls));
    options.waits_for_all = true;
  }
  if (!settings.empty()) {
    std::map<std::string, std::string> values;
    for (std::string_view setting : settings) {
      const std::string name(holdfast::CutAt(setting, '='));
      values[name] = setting;
    }
    options.tls =
        holdfast::tls::MakeTlsContext({values["tls.cert"], values["tls.key"], {}}).value();
  }
  bench::SocketEcho(resp_address, std::move(options)).Run();
}
