#include "service/replication/peers/peer_service.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <grpcpp/server_builder.h>
#include <pthread.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/value_text.h"
#include "common/grpc/completion.h"
#include "common/grpc/grpc_listener.h"
#include "common/grpc/open_calls.h"
#include "common/tls/tls_context.h"
#include "holdfast/internal/v1/peer.grpc.pb.h"
#include "service/replication/forwarder.h"
#include "service/replication/peers/peer_gate.h"
#include "service/replication/snapshot_transfer.h"

namespace holdfast::peers {
namespace {

namespace pb = internal::v1;

constexpr int kFrameBytesMax = 64 << 20;

std::optional<std::string> MetadataOf(const grpc::ServerContext& context, const char* key) {
  const auto found = context.client_metadata().find(key);
  return found == context.client_metadata().end()
             ? std::nullopt
             : std::optional(std::string(found->second.data(), found->second.size()));
}

// Returns the highest feature level that both ends of a link support, or 0 if the caller states
// none. The caller would close the link if a response had fields of a later level.
std::uint32_t LevelOfCaller(const grpc::ServerContext& context) {
  const std::uint64_t level =
      ParseCount(MetadataOf(context, kCallerLevel).value_or("")).value_or(0);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(level, core::kFeatureLevelMax));
}

// Streams of requests are served by the process's queue. A snapshot is read from the disk: that has
// threads of its own, which gRPC makes when they are needed.
class Service : public pb::Peer::WithAsyncMethod_Forward<pb::Peer::Service> {
 public:
  explicit Service(engine::ReplicatedRunner& runner) : runner_(runner) {}

  // The receiver sets the pace, through flow control.
  grpc::Status FetchSnapshot(grpc::ServerContext* /*context*/,
                             const pb::FetchSnapshotRequest* request,
                             grpc::ServerWriter<pb::SnapshotChunk>* writer) override {
    engine::SnapshotRequest wanted{request->index_min(), request->index(), request->offset(),
                                   request->is_copy()};
    for (const std::string& name : request->known_extents()) {
      wanted.known_extents.insert(ParseId(name).value_or(Id128{}));
    }
    const Status sent = runner_.SendSnapshot(wanted, [writer](const engine::SnapshotChunk& next) {
      const journal::SnapshotHeader& header = next.header;
      pb::SnapshotChunk chunk;
      chunk.set_index(header.index);
      chunk.set_epoch(header.epoch);
      chunk.set_entry_hash(header.entry_hash.data(), header.entry_hash.size());
      chunk.set_state_time_ns(header.time.time_since_epoch().count());
      chunk.set_payload_bytes(header.payload_bytes);
      chunk.set_offset(next.offset);
      chunk.set_data(next.data);
      chunk.set_crc32c(next.crc32c);
      chunk.set_extent(next.extent.has_value() ? ToHex(*next.extent) : "");
      return writer->Write(chunk) ? Status() : UnavailableError("the receiver has gone");
    });
    return sent.ok() ? grpc::Status::OK
                     : grpc::Status(grpc::StatusCode::NOT_FOUND, sent.error().message);
  }

 private:
  engine::ReplicatedRunner& runner_;
};

// What all links need.
struct Links {
  engine::ReplicatedRunner& runner;
  const ReplyCompleter complete;  // It may be empty.
  Service service;
  grpc::CompletionQueue* queue;
  std::unique_ptr<grpc::ServerCompletionQueue> news;  // a standby makes a link
  rpc::OpenCalls open;
  // A request for the next call that overlaps the server's shutdown may never complete.
  std::mutex accepting_mutex{};
  bool is_accepting = true;
};

// The leader's end of one standby's link. Waits for one, and owns itself.
class ForwardCall : public engine::Front {
 public:
  explicit ForwardCall(Links& links) : links_(links), stream_(&context_) {
    links_.open.Add();
    context_.AsyncNotifyWhenDone(done_.tag());
    links_.service.RequestForward(&context_, &stream_, links_.queue, links_.news.get(),
                                  opened_.tag());
  }

  void OnReplies(std::vector<engine::Reply>&& replies) override {
    if (links_.complete) {
      std::for_each(replies.begin(), replies.end(), std::cref(links_.complete));
    }
    const std::lock_guard lock(mutex_);
    if (!ended_) {
      frames_.emplace_back().set_body(engine::EncodeReplies(replies, peer_level_));
      if (frames_.size() == 1) {
        stream_.Write(frames_.front(), written_.tag());
      }
    }
  }

 private:
  // On the thread of the news; all else is on that of the queue.
  void OnOpened(bool ok) {
    if (!ok) {  // the server stops; of a call that never was there is no other event
      Go();
      return;
    }
    if (const std::lock_guard lock(links_.accepting_mutex); links_.is_accepting) {
      new ForwardCall(links_);  // waits for the next one
    }
    const std::optional<std::string> region = MetadataOf(context_, kFromRegion);
    const bool abroad = region.has_value();
    peer_name_ = abroad ? "region " + *region : "the node at " + context_.peer();
    peer_level_ = LevelOfCaller(context_);
    front_ = links_.runner.AttachPeer(
        *this, abroad ? engine::Source::kOtherRegion : engine::Source::kPeerNode);
    stream_.Read(&in_, read_.tag());  // from here on it may be gone
  }

  void OnRead(bool ok) {
    if (ok) {
      Result<engine::Forwarded> forwarded = engine::DecodeForwarded(in_.body());
      if (forwarded.ok()) {
        Take(std::move(*forwarded));
        stream_.Read(&in_, read_.tag());
        return;
      }
      log::Error("cannot decode a message from a peer error=\"{}\"", forwarded.error().message);
    }
    reading_ = false;
    context_.TryCancel();  // a standby that has lost its link makes a new one
    Settle();
  }

  void Take(engine::Forwarded&& forwarded) {
    if (const Status supported = engine::CheckPeerRelease(peer_name_, peer_level_);
        !supported.ok()) {
      for (const engine::Proposal& proposal : std::exchange(forwarded.proposals, {})) {
        forwarded.refused.push_back({proposal.tag, supported.error(), 0});
      }
    }
    if (!forwarded.refused.empty()) {
      OnReplies(std::move(forwarded.refused));
    }
    if (!forwarded.proposals.empty()) {
      links_.runner.Submit(front_, std::move(forwarded.proposals));
    }
    if (!forwarded.abandoned.empty()) {
      links_.runner.Abandon(front_, std::move(forwarded.abandoned));
    }
  }

  void OnWritten(bool ok) {
    {
      const std::lock_guard lock(mutex_);
      frames_.pop_front();
      if (!ok || ended_) {
        ended_ = true;
        frames_.clear();
      } else if (!frames_.empty()) {
        stream_.Write(frames_.front(), written_.tag());
      }
    }
    Settle();
  }

  void OnDone(bool /*ok*/) {
    done_has_come_ = true;
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
      if (frames_.size() > 1) {
        frames_.resize(1);  // on its way
      }
    }
    Settle();
  }

  // Goes when gRPC owes it no event any more.
  void Settle() {
    {
      const std::lock_guard lock(mutex_);
      if (reading_ || !done_has_come_ || !frames_.empty()) {
        return;
      }
    }
    links_.runner.Detach(front_);
    Go();
  }

  void Go() {
    rpc::OpenCalls& open = links_.open;
    delete this;
    open.Remove();
  }

  Links& links_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<pb::Frame, pb::Frame> stream_;
  rpc::Event<ForwardCall> opened_{*this, &ForwardCall::OnOpened};
  rpc::Event<ForwardCall> read_{*this, &ForwardCall::OnRead};
  rpc::Event<ForwardCall> written_{*this, &ForwardCall::OnWritten};
  rpc::Event<ForwardCall> done_{*this, &ForwardCall::OnDone};
  engine::FrontId front_ = 0;
  std::uint32_t peer_level_ = 0;  // It is set before the first reply can arrive.
  std::string peer_name_;
  pb::Frame in_;
  bool reading_ = true;
  bool done_has_come_ = false;

  std::mutex mutex_;
  std::deque<pb::Frame> frames_;  // the first one is being written; bounded by what is asked
  bool ended_ = false;
};

// gRPC announces new links on a queue of the server's own. A thread that waited there would make
// every event of the process dearer (common/grpc/queue.h), for links that are made once in a long
// while: so one looks now and then.
constexpr std::chrono::milliseconds kLookForLinks{20};

class GrpcPeerServer : public PeerServer {
 public:
  GrpcPeerServer(engine::ReplicatedRunner& runner, rpc::Queue& queue, const std::string& listen,
                 const PeerTls& tls, tls::PemData pems, ReplyCompleter complete)
      : tls_(tls.files),
        gate_(tls.names),
        keys_(pems.certificate.empty()
                  ? nullptr
                  : std::make_unique<tls::ReloadableCertificate>(std::move(pems))),
        links_{runner, std::move(complete), Service(runner), queue.get(), nullptr, {}},
        listener_({.name = "peers",
                   .priority = net::Priority::kHighest,
                   .send_timeout = Seconds(1),
                   .requires_own_account = tls.requires_own_account}) {
    grpc::ServerBuilder builder;
    builder.SetMaxReceiveMessageSize(kFrameBytesMax);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1000);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, 2000);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 1000);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    const Result<int> port = listener_.Listen(
        listen, builder,
        tls::MakeServerCredentials(keys_.get(), std::bind_front(&PeerGate::Check, &gate_)));
    if (!port.ok()) {
      listen_error_ = port.error().message;
    }
    builder.RegisterService(&links_.service);
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    links_.news = builder.AddCompletionQueue();
    server_ = port.ok() ? builder.BuildAndStart() : nullptr;
    if (listens()) {
      new ForwardCall(links_);
      thread_ = std::thread([this] {
        pthread_setname_np(pthread_self(), "peers");
        LookForLinks();
      });
      listener_.Start();
    }
  }
  ~GrpcPeerServer() override {
    Stop();
    links_.news->Shutdown();
    TakeNews();
  }

  bool listens() const { return server_ != nullptr; }
  // Empty if the address was not the reason why it does not listen.
  const std::string& listen_error() const { return listen_error_; }

  Status ReloadTls() override {
    if (keys_ == nullptr) {
      return {};
    }
    Result<tls::PemData> pems = tls::ReadTlsFiles(tls_, "node", "ca");
    if (!pems.ok()) {
      return pems.error();
    }
    keys_->Replace(std::move(*pems));
    return {};
  }

  Status SetPeerNames(std::vector<std::string> names) override {
    return gate_.SetNames(std::move(names));
  }

  void Stop() override {
    if (!thread_.joinable()) {
      return;
    }
    listener_.Stop();
    {
      const std::lock_guard lock(links_.accepting_mutex);
      links_.is_accepting = false;
    }
    server_->Shutdown(std::chrono::system_clock::now());
    links_.open.WaitForNone();
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
      changed_.notify_one();
    }
    thread_.join();
  }

 private:
  void LookForLinks() {
    std::unique_lock lock(mutex_);
    while (!changed_.wait_for(lock, kLookForLinks, [this] { return stopping_; })) {
      TakeNews();
    }
  }

  void TakeNews() {
    void* tag = nullptr;
    bool ok = false;
    while (links_.news->AsyncNext(&tag, &ok, gpr_time_0(GPR_CLOCK_REALTIME)) ==
           grpc::CompletionQueue::GOT_EVENT) {
      static_cast<rpc::Completion*>(tag)->OnCompletion(ok);
    }
  }

  const tls::TlsFiles tls_;
  PeerGate gate_;
  const std::unique_ptr<tls::ReloadableCertificate> keys_;  // null: in plain text
  Links links_;
  std::string listen_error_;
  std::unique_ptr<grpc::Server> server_;
  net::GrpcListener listener_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopping_ = false;  // under mutex_
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<PeerServer>> PeerServer::Start(engine::ReplicatedRunner& runner,
                                                      rpc::Queue& queue, const std::string& listen,
                                                      const PeerTls& tls, ReplyCompleter complete) {
  Result<tls::PemData> pems = tls::ReadTlsFiles(tls.files, "node", "ca");
  if (!pems.ok()) {
    return pems.error();
  }
  auto server = std::make_unique<GrpcPeerServer>(runner, queue, listen, tls, std::move(*pems),
                                                 std::move(complete));
  if (!server->listens()) {
    const std::string reason =
        server->listen_error().empty() ? "cannot start gRPC on " + listen : server->listen_error();
    return UnavailableError("cannot start the peer listener: " + reason);
  }
  return std::unique_ptr<PeerServer>(std::move(server));
}

}  // namespace holdfast::peers
