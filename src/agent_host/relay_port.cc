#include "agent_host/relay_port.h"

#include <algorithm>
#include <deque>
#include <mutex>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "holdfast/internal/v1/relay.grpc.pb.h"
#include "rpc/completion.h"

namespace holdfast::agent_host {
namespace {

namespace pb = internal::v1;

Error ErrorOf(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    return {ErrorCode::kUnsupported,
            "it takes no links of agents: it is older than this one, or no node of Holdfast",
            "endpoints",
            {}};
  }
  return {status.error_code() == grpc::StatusCode::UNAUTHENTICATED ? ErrorCode::kUnauthenticated
                                                                   : ErrorCode::kUnavailable,
          status.error_message(),
          {},
          {}};
}

grpc::ChannelArguments Arguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  // A new link is a new connection: the old one may be half open.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);  // its pings would wake both ends
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Notices a node that is gone while nothing is due but a keepalive that it holds.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 3'000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  return arguments;
}

}  // namespace

// Lives until gRPC is done with it.
class RelayPort::Link {
 public:
  Link(RelayPort& port, sidecar::LinkId id, const std::string& address)
      : port_(port),
        id_(id),
        stub_(pb::Relay::NewStub(
            grpc::CreateCustomChannel(address, port.channel_credentials_, Arguments()))) {
    port_.open_.Add();
  }

  // `self` keeps it alive.
  void Start(std::shared_ptr<Link> self, const std::string& authorization) {
    self_ = std::move(self);
    if (!authorization.empty()) {
      // gRPC ends the process over other bytes, and RESP lets any of them into a token.
      const bool sendable = std::all_of(authorization.begin(), authorization.end(),
                                        [](char c) { return c >= ' ' && c <= '~'; });
      context_.AddMetadata("authorization", sendable ? authorization : "none");
    }
    stream_ = stub_->PrepareAsyncLink(&context_, port_.queue_.get());
    stream_->StartCall(started_.tag());
  }

  void Send(std::string frame) {
    const std::lock_guard lock(mutex_);
    if (!ended_) {
      frames_.emplace_back().set_body(std::move(frame));
      WriteNext();
    }
  }

  void Cancel() { context_.TryCancel(); }

 private:
  void OnStarted(bool ok) {
    if (!ok) {
      return End();
    }
    stream_->Read(&in_, read_.tag());
    const std::lock_guard lock(mutex_);
    open_ = true;
    WriteNext();
  }

  void OnRead(bool ok) {
    if (!ok) {
      return End();
    }
    port_.hooks_.on_frame(id_, in_.body());
    stream_->Read(&in_, read_.tag());
  }

  void OnWritten(bool ok) {
    const std::lock_guard lock(mutex_);
    writing_ = false;
    frames_.pop_front();
    open_ = ok;  // else the read ends, too
    if (ended_) {
      stream_->Finish(&status_, finished_.tag());
    }
    WriteNext();
  }

  void End() {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    if (!writing_) {
      stream_->Finish(&status_, finished_.tag());
    }
  }

  void OnFinished(bool /*ok*/) {
    port_.hooks_.on_broken(id_, ErrorOf(status_));
    rpc::OpenCalls& open = port_.open_;
    self_.reset();  // perhaps the last one
    open.Remove();
  }

  // Under mutex_.
  void WriteNext() {
    if (open_ && !ended_ && !writing_ && !frames_.empty()) {
      writing_ = true;
      stream_->Write(frames_.front(), written_.tag());
    }
  }

  RelayPort& port_;
  const sidecar::LinkId id_;
  std::unique_ptr<pb::Relay::Stub> stub_;
  std::shared_ptr<Link> self_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<pb::RelayFrame, pb::RelayFrame>> stream_;
  rpc::Event<Link> started_{*this, &Link::OnStarted};
  rpc::Event<Link> read_{*this, &Link::OnRead};
  rpc::Event<Link> written_{*this, &Link::OnWritten};
  rpc::Event<Link> finished_{*this, &Link::OnFinished};
  pb::RelayFrame in_;
  grpc::Status status_;

  std::mutex mutex_;
  // The first one may be on its way. Bounded: the sidecar breaks a link that does not answer.
  std::deque<pb::RelayFrame> frames_;
  bool open_ = false;
  bool writing_ = false;
  bool ended_ = false;
};

RelayPort::RelayPort(rpc::Queue& queue, Credential credential, Hooks hooks)
    : queue_(queue),
      credential_(std::move(credential)),
      hooks_(std::move(hooks)),
      channel_credentials_(credential_.tls ? rpc::ChannelCredentialsOf(credential_.files)
                                           : grpc::InsecureChannelCredentials()) {}

RelayPort::~RelayPort() {
  for (const auto& [id, link] : std::exchange(links_, {})) {
    link->Cancel();
  }
  open_.WaitForNone();
}

void RelayPort::Dial(const sidecar::Dial& dial) {
  std::string authorization = dial.authorization;
  if (const std::string token =
          authorization.empty() && credential_.token ? credential_.token() : std::string();
      !token.empty()) {
    authorization = "Bearer " + token;
  }
  const auto link = std::make_shared<Link>(*this, dial.link, dial.address);
  links_[dial.link] = link;
  link->Start(link, authorization);
}

void RelayPort::Send(sidecar::LinkId link, std::string frame) {
  if (const auto found = links_.find(link); found != links_.end()) {
    found->second->Send(std::move(frame));
  }
}

void RelayPort::HangUp(sidecar::LinkId link) {
  if (const auto found = links_.find(link); found != links_.end()) {
    found->second->Cancel();
    links_.erase(found);
  }
}

}  // namespace holdfast::agent_host
