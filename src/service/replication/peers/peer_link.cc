#include "service/replication/peers/peer_link.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <utility>

#include <fmt/core.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/grpcpp.h>

#include "common/base/errors.h"
#include "common/base/grpc_target.h"
#include "common/base/log.h"
#include "common/grpc/frame_link.h"
#include "common/grpc/open_calls.h"
#include "holdfast/internal/v1/peer.grpc.pb.h"
#include "service/core/limits.h"
#include "service/replication/snapshot_transfer.h"

namespace holdfast::peers {
namespace {

namespace pb = internal::v1;

constexpr int kKeepaliveMs = 2'000;
constexpr int kKeepaliveTimeoutMs = 1'000;
// A node can come back at another IP address, as a pod does. By default, gRPC resolves a name again
// only after 30 s, and after up to 2 minutes if the name did not exist for a while. The second wait
// cannot be configured, so a channel that fails is replaced.
constexpr int kResolveIntervalMs = 1'000;
constexpr std::chrono::seconds kReplaceChannelInterval{3};
// A fetch resumes where it ended. A copy does not, and is slowed down by its receiver.
constexpr std::chrono::seconds kFetchTimeout{60};
constexpr std::chrono::seconds kCopyTimeout{600};

// To a leader. What waits in it is bounded by the requests that the forwarder has open.
using Link = rpc::FrameLink<pb::Frame>;

Result<engine::SnapshotChunk> ChunkOf(pb::SnapshotChunk& chunk) {
  engine::SnapshotChunk got;
  const std::string& hash = chunk.entry_hash();
  if (hash.size() != got.header.entry_hash.size()) {
    return UnavailableError("a chunk of a snapshot has no hash");
  }
  std::copy(hash.begin(), hash.end(), got.header.entry_hash.begin());
  got.header.index = chunk.index();
  got.header.epoch = chunk.epoch();
  got.header.time = Timestamp(Duration(chunk.state_time_ns()));
  got.header.payload_bytes = chunk.payload_bytes();
  got.offset = chunk.offset();
  got.data = std::move(*chunk.mutable_data());
  got.crc32c = chunk.crc32c();
  got.extent = ParseId(chunk.extent());
  return got;
}

class GrpcPeerPort : public engine::PeerPort {
 public:
  GrpcPeerPort(engine::LinkSink& sink, rpc::Queue& queue, const PeerTls& tls,
               std::string from_region, LinkEndHandler on_end)
      : sink_(sink),
        queue_(queue),
        from_region_(std::move(from_region)),
        is_distant_(tls.is_distant || !from_region_.empty()),
        on_end_(std::move(on_end)) {
    credentials_ = tls.files.certificate.empty() ? grpc::InsecureChannelCredentials()
                                                 : tls::MakeChannelCredentials(tls.files);
  }
  ~GrpcPeerPort() override {
    Close();
    open_links_.WaitForNone();
  }

  void Connect(std::uint64_t link, const std::string& address) override {
    Close();
    const std::shared_ptr<pb::Peer::Stub> stub = pb::Peer::NewStub(ChannelTo(address));
    auto made = std::make_shared<Link>(
        open_links_,
        [this, stub](grpc::ClientContext& context) {
          context.AddMetadata(kCallerLevel, std::to_string(core::kFeatureLevelMax));
          if (!from_region_.empty()) {
            context.AddMetadata(kFromRegion, from_region_);
          }
          return stub->PrepareAsyncForward(&context, queue_.get());
        },
        Link::Hooks{
            .on_frame = [this,
                         link](std::string frame) { sink_.OnPeerFrame(link, std::move(frame)); },
            .on_broken = [this, link] { sink_.OnPeerBroken(link); },
            .on_finished =
                [this, link](const grpc::Status& status) {
                  TellOfRefusal(status);
                  if (on_end_) {
                    on_end_(link, status.error_message());
                  }
                }});
    made->Start();
    const std::lock_guard lock(mutex_);
    link_ = std::move(made);
    link_id_ = link;
  }

  void Send(std::uint64_t link, std::string frame) override {
    std::shared_ptr<Link> to;
    {
      const std::lock_guard lock(mutex_);
      to = link == link_id_ ? link_ : nullptr;
    }
    if (to != nullptr) {
      to->Send(std::move(frame));
    }
  }

  void Close() override {
    std::shared_ptr<Link> closing;
    {
      const std::lock_guard lock(mutex_);
      closing = std::exchange(link_, nullptr);
      link_id_ = 0;
      if (fetching_ != nullptr) {
        fetching_->TryCancel();
      }
    }
    if (closing != nullptr) {
      closing->Close();
    }
  }

  Status FetchSnapshot(const std::string& address, const engine::SnapshotRequest& wanted,
                       const engine::ChunkSink& sink) override {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() +
                         (wanted.is_copy ? kCopyTimeout : kFetchTimeout));
    const Fetching fetching(*this, context);
    pb::FetchSnapshotRequest request;
    request.set_index_min(wanted.index_min);
    request.set_index(wanted.index);
    request.set_offset(wanted.offset);
    request.set_is_copy(wanted.is_copy);
    for (const Id128& name : wanted.known_extents) {
      request.add_known_extents(ToHex(name));
    }
    const auto stub = pb::Peer::NewStub(ChannelTo(address));
    const auto reader = stub->FetchSnapshot(&context, request);
    pb::SnapshotChunk chunk;
    while (reader->Read(&chunk)) {
      const Result<engine::SnapshotChunk> got = ChunkOf(chunk);
      if (const Status taken = got.ok() ? sink(*got) : got.error(); !taken.ok()) {
        context.TryCancel();
        return taken.error();
      }
    }
    const grpc::Status status = reader->Finish();
    if (!status.ok()) {
      return UnavailableError(fmt::format("the snapshot transfer from {} was interrupted: {}",
                                          address, status.error_message()));
    }
    return {};
  }

 private:
  // Lets Close cancel it.
  class Fetching {
   public:
    Fetching(GrpcPeerPort& port, grpc::ClientContext& context) : port_(port) {
      const std::lock_guard lock(port_.mutex_);
      port_.fetching_ = &context;
    }
    ~Fetching() {
      const std::lock_guard lock(port_.mutex_);
      port_.fetching_ = nullptr;
    }
    Fetching(const Fetching&) = delete;
    Fetching& operator=(const Fetching&) = delete;

   private:
    GrpcPeerPort& port_;
  };

  void TellOfRefusal(const grpc::Status& status) {
    if (status.error_code() == grpc::StatusCode::PERMISSION_DENIED &&
        !refusal_told_.exchange(true)) {
      log::Warning("the leader rejects requests from this node error=\"{}\"",
                   status.error_message());
    }
  }

  struct CachedChannel {
    std::shared_ptr<grpc::Channel> channel;
    std::chrono::steady_clock::time_point created;
  };

  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address) {
    const std::lock_guard lock(mutex_);
    auto& [channel, created] = channels_[address];
    const auto now = std::chrono::steady_clock::now();
    if (channel == nullptr ||
        (now - created >= kReplaceChannelInterval &&
         channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_TRANSIENT_FAILURE)) {
      created = now;
      grpc::ChannelArguments arguments;
      arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, kResolveIntervalMs);
      arguments.SetMaxReceiveMessageSize(-1);
      arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
      arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
      arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // no limit
      arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
      // gRPC takes this for the time that a connection may need, which is several round trips.
      arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, is_distant_ ? 3000 : 1000);
      arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
      arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
      arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
      channel = grpc::CreateCustomChannel(GrpcTargetOf(address), credentials_, arguments);
    }
    return channel;
  }

  engine::LinkSink& sink_;
  rpc::Queue& queue_;
  const std::string from_region_;
  const bool is_distant_;
  const LinkEndHandler on_end_;
  std::shared_ptr<grpc::ChannelCredentials> credentials_;
  std::mutex mutex_;
  std::map<std::string, CachedChannel> channels_;  // of the cluster's nodes
  std::shared_ptr<Link> link_;
  std::uint64_t link_id_ = 0;
  grpc::ClientContext* fetching_ = nullptr;
  std::atomic<bool> refusal_told_{false};  // once is enough: links are made again and again
  rpc::OpenCalls open_links_;              // they call the sink, so it must outlive them
};

}  // namespace

std::unique_ptr<engine::PeerPort> MakePeerLink(engine::LinkSink& sink, rpc::Queue& queue,
                                               const PeerTls& tls, const std::string& from_region,
                                               LinkEndHandler on_end) {
  return std::make_unique<GrpcPeerPort>(sink, queue, tls, from_region, std::move(on_end));
}

}  // namespace holdfast::peers
