// Connects a node's region::RegionRouter to the global tier and to other regions over gRPC.
#include "service/server/region_runtime.h"

#include <map>
#include <utility>

#include "service/region/region_router.h"
#include "service/server/tier_connection.h"

namespace holdfast::server {
namespace {

// Network callbacks arrive on other threads. Each is posted to the thread that drives the engine,
// which is the only one that touches the router.
class RegionRuntime final : public engine::RequestInterceptor,
                            private region::Transport,
                            private engine::LinkSink {
 public:
  RegionRuntime(const engine::InterceptorContext& context, rpc::Queue& queue, Clock& clock,
                RegionSetup setup)
      : post_(context.post),
        queue_(queue),
        setup_(std::move(setup)),
        router_(setup_.options, context.member, context.router, context.watches, clock, *this) {}

  Status Open() {
    etcd::Client::Handlers handlers;
    handlers.on_answer = [this](std::uint64_t call, journal::etcd::Answer&& response) {
      post_(
          [this, call, response = std::move(response)] { router_.OnTierResponse(call, response); });
    };
    handlers.on_news = [this](std::uint64_t watch, journal::etcd::WatchNews&& news) {
      post_([this, watch, news = std::move(news)] { router_.OnTierWatch(watch, news); });
    };
    tier_ = std::make_unique<TierConnection>(setup_.tier, setup_.voters_file, queue_,
                                             std::move(handlers));
    return tier_->Open([this](const TierConnection::Health& voters) {
      post_([this, voters] { router_.OnVoterHealth(voters); });
    });
  }

  void HandleInput(engine::EngineInput&& input, engine::Source source,
                   engine::EngineOutput& output) override {
    router_.HandleInput(std::move(input), source, output);
  }
  void Advance() override { router_.Advance(); }
  void FilterOutput(engine::EngineOutput& output) override { router_.FilterOutput(output); }
  BootTime NextWake() const override { return router_.NextWake(); }
  engine::RegionStats Stats() const override { return router_.Stats(); }

  // Everything that can still call back is destroyed before the router. The router's destructor may
  // call StopTierWatch, which therefore allows for a missing client.
  ~RegionRuntime() override {
    links_.clear();
    tier_.reset();
  }
  RegionRuntime(const RegionRuntime&) = delete;
  RegionRuntime& operator=(const RegionRuntime&) = delete;

 private:
  void SendToTier(std::uint64_t call, const journal::etcd::Txn& txn, Duration timeout) override {
    tier_->Send(call, txn, timeout);
  }
  void WatchTier(std::uint64_t watch, journal::etcd::Revision from) override {
    tier_->Watch(watch, from);
  }
  void StopTierWatch() override {
    if (tier_ != nullptr) {
      tier_->StopWatch();
    }
  }
  void OpenLink(const std::string& region, std::uint64_t link,
                const std::string& address) override {
    std::unique_ptr<engine::PeerPort>& port = links_[region];
    if (port == nullptr) {
      port = peers::MakePeerLink(*this, queue_, setup_.tls, setup_.options.name);
    }
    port->Connect(link, address);
  }
  void SendFrame(const std::string& region, std::uint64_t link, std::string frame) override {
    links_.at(region)->Send(link, std::move(frame));
  }
  void CloseLink(const std::string& region) override { links_.at(region)->Close(); }

  void OnPeerFrame(std::uint64_t link, std::string&& frame) override {
    post_([this, link, frame = std::move(frame)] { router_.OnFrame(link, frame); });
  }
  void OnPeerBroken(std::uint64_t link) override {
    post_([this, link] { router_.OnLinkBroken(link); });
  }

  const std::function<void(std::function<void()>)> post_;
  rpc::Queue& queue_;
  const RegionSetup setup_;
  std::unique_ptr<TierConnection> tier_;
  // Only the thread that drives the engine uses the links.
  std::map<std::string, std::unique_ptr<engine::PeerPort>> links_;
  region::RegionRouter router_;
};

}  // namespace

Result<std::unique_ptr<engine::RequestInterceptor>> MakeRegionRuntime(
    const engine::InterceptorContext& context, rpc::Queue& queue, Clock& clock,
    const RegionSetup& setup) {
  auto runtime = std::make_unique<RegionRuntime>(context, queue, clock, setup);
  if (const Status opened = runtime->Open(); !opened.ok()) {
    return opened.error();
  }
  return std::unique_ptr<engine::RequestInterceptor>(std::move(runtime));
}

}  // namespace holdfast::server
