#include "service/server/region_runtime.h"

#include <condition_variable>
#include <map>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include <pthread.h>

#include "service/region/region_router.h"

namespace holdfast::server {
namespace {

// A first call over a WAN takes several round trips.
constexpr Duration kVoterTimeout = Seconds(1);
constexpr Duration kVotersEvery = Seconds(2);

class RegionShell final : public engine::Annex, private region::Port, private engine::LinkSink {
 public:
  RegionShell(const engine::AnnexSite& site, rpc::Queue& queue, Clock& clock, RegionSetup setup)
      : post_(site.post),
        queue_(queue),
        setup_(std::move(setup)),
        border_(setup_.options, site.member, site.router, site.watches, clock, *this) {}

  Status Open() {
    etcd::Client::Handlers handlers;
    handlers.on_answer = [this](std::uint64_t call, journal::etcd::Answer&& answer) {
      post_([this, call, answer = std::move(answer)] { border_.OnAnswer(call, answer); });
    };
    handlers.on_news = [this](std::uint64_t watch, journal::etcd::WatchNews&& news) {
      post_([this, watch, news = std::move(news)] { border_.OnNews(watch, news); });
    };
    Result<std::unique_ptr<etcd::Client>> client =
        etcd::Client::Create(setup_.tier, queue_, std::move(handlers));
    if (!client.ok()) {
      return client.error();
    }
    tier_ = std::move(*client);
    voters_ = std::jthread([this](const std::stop_token& stop) { LookAtVoters(stop); });
    return {};
  }

  void Take(engine::EngineInput&& input, engine::Source source,
            engine::EngineOutput& output) override {
    border_.Take(std::move(input), source, output);
  }
  void Advance() override { border_.Advance(); }
  void Review(engine::EngineOutput& output) override { border_.Review(output); }
  BootTime NextWake() const override { return border_.NextWake(); }
  engine::RegionStats Stats() const override { return border_.Stats(); }

  // What may still call back goes first; the border then finds nobody to tell that it ends.
  ~RegionShell() override {
    voters_ = {};
    links_.clear();
    tier_.reset();
  }
  RegionShell(const RegionShell&) = delete;
  RegionShell& operator=(const RegionShell&) = delete;

 private:
  // On standbys too: so their connections stand when they come to lead.
  void LookAtVoters(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "voters");
    std::mutex mutex;
    std::condition_variable_any never;
    std::unique_lock lock(mutex);
    while (!stop.stop_requested()) {
      post_([this, voters = tier_->Health(kVoterTimeout, stop)] { border_.OnVoters(voters); });
      never.wait_for(lock, stop, kVotersEvery, [] { return false; });
    }
  }

  void Send(std::uint64_t call, const journal::etcd::Txn& txn, Duration timeout) override {
    tier_->Send(call, txn, timeout);
  }
  void Watch(std::uint64_t watch, journal::etcd::Revision from) override {
    tier_->Watch(watch, from);
  }
  void StopWatch() override {
    if (tier_ != nullptr) {
      tier_->StopWatch();
    }
  }
  void Connect(const std::string& region, std::uint64_t link, const std::string& address) override {
    std::unique_ptr<engine::PeerPort>& port = links_[region];
    if (port == nullptr) {
      port = peers::MakePeerLink(*this, queue_, setup_.tls, setup_.options.name);
    }
    port->Connect(link, address);
  }
  void Send(const std::string& region, std::uint64_t link, std::string frame) override {
    links_.at(region)->Send(link, std::move(frame));
  }
  void Close(const std::string& region) override { links_.at(region)->Close(); }

  void OnPeerFrame(std::uint64_t link, std::string&& frame) override {
    post_([this, link, frame = std::move(frame)] { border_.OnFrame(link, frame); });
  }
  void OnPeerBroken(std::uint64_t link) override {
    post_([this, link] { border_.OnBroken(link); });
  }

  const std::function<void(std::function<void()>)> post_;
  rpc::Queue& queue_;
  const RegionSetup setup_;
  std::unique_ptr<etcd::Client> tier_;
  std::map<std::string, std::unique_ptr<engine::PeerPort>> links_;  // only whoever drives
  region::Border border_;
  std::jthread voters_;
};

}  // namespace

Result<std::unique_ptr<engine::Annex>> MakeRegionShell(const engine::AnnexSite& site,
                                                       rpc::Queue& queue, Clock& clock,
                                                       const RegionSetup& setup) {
  auto shell = std::make_unique<RegionShell>(site, queue, clock, setup);
  if (const Status opened = shell->Open(); !opened.ok()) {
    return opened.error();
  }
  return std::unique_ptr<engine::Annex>(std::move(shell));
}

}  // namespace holdfast::server
