// Connects a listener, client streams and extension sessions on one thread.
#include "service/front/resp/extension_server.h"

#include <cstdint>
#include <map>
#include <thread>
#include <utility>

#include <pthread.h>

#include "service/front/mailbox.h"
#include "service/front/resp/client_stream.h"
#include "service/front/resp/extension_session.h"
#include "service/front/resp/resp_listener.h"

namespace holdfast::resp {
namespace {

constexpr std::size_t kMaxConnections = 4096;

// The commands of an extension are short, and hold nothing that a disconnect would have to release.
constexpr ClientStream::Options kStreamOptions{.max_command_bytes = std::size_t{64} << 10U,
                                               .read_ahead = false,
                                               .linger = true,
                                               .report_timeouts = false};

class ExtensionServerImpl final : public ExtensionServer {
 public:
  explicit ExtensionServerImpl(std::shared_ptr<CommandExtension> extension)
      : extension_(std::move(extension)) {}
  ~ExtensionServerImpl() override {
    if (thread_.joinable()) {
      mailbox_->PostStop();
      thread_.join();
    }
  }
  ExtensionServerImpl(const ExtensionServerImpl&) = delete;
  ExtensionServerImpl& operator=(const ExtensionServerImpl&) = delete;

  Status Listen(const std::string& listen) {
    Status status = listener_.Listen(listen);
    if (status.ok()) {
      thread_ = std::thread([this] { Run(); });
    }
    return status;
  }

  const std::string& address() const override { return listener_.address(); }

 private:
  class Connection final : private ClientStream::Handler {
   public:
    Connection(ExtensionServerImpl& server, std::uint64_t id, int descriptor)
        : server_(server),
          id_(id),
          stream_(*this, kStreamOptions, server.poller_, server.timeouts_, descriptor, released_),
          session_(*server.extension_, id, stream_.output(),
                   [mailbox = server.mailbox_, id] { mailbox->PostWake(id); }) {
      stream_.Start();
    }

    void Close() { stream_.Close(); }
    void SendLateReplies() {
      session_.TakeLateReplies();
      stream_.Flush();
    }

   private:
    bool CanAcceptCommands() const override {
      return stream_.unsent_bytes() + session_.held_back_bytes() < ClientStream::kMaxUnsentBytes &&
             session_.pending_count() < ClientStream::kMaxPendingReplies;
    }
    void Execute(const ClientStream::Arguments& arguments) override {
      if (!session_.Execute(arguments)) {
        stream_.CloseAfterReplies();
      }
    }
    void OnProtocolError(const std::string& message) override { session_.AddError(message); }
    bool HasPendingReplies() const override { return session_.pending_count() > 0; }
    void ScheduleFlush() override { stream_.Flush(); }
    void OnDisconnect(std::string_view /*unread*/) override {}
    // This destroys the connection, so the key must be a copy.
    void OnReleased(bool /*ok*/) { server_.connections_.erase(std::uint64_t{id_}); }

    ExtensionServerImpl& server_;
    const std::uint64_t id_;
    rpc::Event<Connection> released_{*this, &Connection::OnReleased};
    ClientStream stream_;
    ExtensionSession session_;
  };

  void Run() {
    pthread_setname_np(pthread_self(), "agent resp");
    while (!stopping_) {
      poller_.RunOnce();
    }
    // Late replies can arrive after the poller is destroyed, and must not wake it then.
    mailbox_->Close();
    listener_.Close();
    for (auto& [id, connection] : connections_) {
      connection.Close();
    }
    poller_.Drain();
  }

  void OnAccept(int descriptor) {
    const std::uint64_t id = ++last_id_;
    connections_.try_emplace(id, *this, id, descriptor);
  }

  void OnWoken(bool /*ok*/) {
    mailbox_->OnRung();
    const front::Mailbox::Letters letters = mailbox_->Take();
    for (const std::uint64_t id : letters.wakes) {
      if (const auto found = connections_.find(id); found != connections_.end()) {
        found->second.SendLateReplies();
      }
    }
    stopping_ = stopping_ || letters.stop;
  }

  const std::shared_ptr<CommandExtension> extension_;
  SystemClock clock_;
  rpc::Event<ExtensionServerImpl> woken_{*this, &ExtensionServerImpl::OnWoken};
  Poller poller_{woken_};
  // It wakes the poller once for any number of late replies. Its keys are connection ids.
  const std::shared_ptr<front::Mailbox> mailbox_ =
      std::make_shared<front::Mailbox>([this] { poller_.Wake(); });
  const net::ConnectionLimiter limiter_{
      {.listener = "resp",
       .max_connections = kMaxConnections,
       .count_open = [this] { return connections_.size(); },
       .refusal = [](const std::string& reason) { return ConnectionRefusal(reason); }}};
  TimeoutMonitor timeouts_{RespTimeouts(), clock_, poller_, limiter_};
  RespListener listener_{poller_, limiter_, [this](int descriptor) { OnAccept(descriptor); }};
  std::map<std::uint64_t, Connection> connections_;
  std::uint64_t last_id_ = 0;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<ExtensionServer>> ExtensionServer::Start(
    const std::string& listen, std::shared_ptr<CommandExtension> extension) {
  auto server = std::make_unique<ExtensionServerImpl>(std::move(extension));
  if (const Status listening = server->Listen(listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<ExtensionServer>(std::move(server));
}

}  // namespace holdfast::resp
