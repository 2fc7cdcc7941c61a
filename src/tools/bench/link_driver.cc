#include "tools/bench/link_driver.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include <grpcpp/completion_queue.h>

#include "tools/bench/pacer.h"
#include "tools/bench/socket_links.h"

namespace holdfast::bench {
namespace {

// The pools of HTTP connections. With the capacity test's 2,000 renewals and at most 80 cancels per
// second, they fall behind only if an operation takes more than 128 ms and 400 ms.
constexpr int kHoldConnections = 256;
constexpr int kCancelConnections = 32;

using Links = std::vector<std::unique_ptr<Link>>;

const std::string& NextEndpoint(const LocksBenchOptions& options, const Links& links) {
  return options.endpoints[links.size() % options.endpoints.size()];
}

Status OpenLinks(const Links& links, LoadTime deadline) {
  for (const std::unique_ptr<Link>& link : links) {
    if (Status connected = link->Connect(deadline); !connected.ok()) {
      return connected;
    }
  }
  for (const std::unique_ptr<Link>& link : links) {
    link->Open();
  }
  return {};
}

// Uses the gRPC library, as real gRPC clients do.
class LibraryDriver final : public LinkDriver {
 public:
  explicit LibraryDriver(const LocksBenchOptions& options) : options_(options) {}
  ~LibraryDriver() override { Stop(); }

  Link* AddLink(LinkUse use, LinkOwner& owner) override {
    if (use == LinkUse::kCancels) {
      return nullptr;
    }
    const LinkTarget target{.endpoint = NextEndpoint(options_, links_),
                            .number = static_cast<int>(links_.size()),
                            .queue = &queue_,
                            .owner = &owner,
                            .tls = options_.tls.value_or(tls::TlsFiles()),
                            .token = options_.token};
    const bool unary = use == LinkUse::kPairs && options_.mode == LoadMode::kUnary;
    return links_.emplace_back(unary ? MakeUnaryLink(target) : MakeStreamLink(target)).get();
  }

  Status Open(LoadTime deadline) override { return OpenLinks(links_, deadline); }

  void Pace(const Schedule& schedule) override {
    pacer_.emplace(&queue_, schedule.begin(),
                   Duration(static_cast<std::int64_t>(1e9 / options_.rate)));
  }

  // The number of events is limited, because the caller must look at the time.
  void Poll(LoadTime /*now*/, LoadTime deadline) override {
    const auto left = std::max<Duration>(deadline - LoadClock::now(), Duration(0));
    auto wall = std::chrono::system_clock::now() + left;
    void* tag = nullptr;
    bool ok = false;
    for (int events = 0; events < kEventsPerPoll; ++events) {
      if (queue_.AsyncNext(&tag, &ok, wall) != grpc::CompletionQueue::GOT_EVENT) {
        return;
      }
      (*static_cast<QueueEvent*>(tag))(ok);
      wall = {};
    }
  }

  void Stop() override {
    if (std::exchange(stopped_, true)) {
      return;
    }
    if (pacer_.has_value()) {
      pacer_->Stop();
    }
    for (const std::unique_ptr<Link>& link : links_) {
      link->Close();
    }
    while (!std::all_of(links_.begin(), links_.end(), [](const auto& l) { return l->Closed(); })) {
      Poll({}, LoadClock::now() + Millis(50));
    }
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
      (*static_cast<QueueEvent*>(tag))(ok);
    }
  }

 private:
  static constexpr int kEventsPerPoll = 256;

  const LocksBenchOptions& options_;
  grpc::CompletionQueue queue_;
  Links links_;
  std::optional<Pacer> pacer_;
  bool stopped_ = false;
};

// Speaks gRPC or HTTP over plain sockets.
class SocketDriver final : public LinkDriver {
 public:
  explicit SocketDriver(const LocksBenchOptions& options) : options_(options) {}

  Link* AddLink(LinkUse use, LinkOwner& owner) override {
    const std::string& endpoint = NextEndpoint(options_, links_);
    if (options_.mode == LoadMode::kHttp) {
      const int connections = use == LinkUse::kHolds     ? kHoldConnections
                              : use == LinkUse::kCancels ? kCancelConnections
                                                         : 1;
      return links_.emplace_back(MakeHttpLink(loop_, endpoint, owner, connections)).get();
    }
    if (use == LinkUse::kCancels) {
      return nullptr;
    }
    return links_.emplace_back(MakeSocketStreamLink(loop_, endpoint, owner)).get();
  }

  Status Open(LoadTime deadline) override { return OpenLinks(links_, deadline); }

  void Pace(const Schedule& schedule) override { schedule_ = &schedule; }

  void Poll(LoadTime now, LoadTime deadline) override {
    loop_.Poll(schedule_ == nullptr ? deadline : std::min(deadline, schedule_->NextAfter(now)));
  }

  void Stop() override {
    schedule_ = nullptr;
    for (const std::unique_ptr<Link>& link : links_) {
      link->Close();
    }
  }

 private:
  const LocksBenchOptions& options_;
  SocketLoop loop_;
  Links links_;
  const Schedule* schedule_ = nullptr;
};

}  // namespace

std::unique_ptr<LinkDriver> MakeLinkDriver(const LocksBenchOptions& options) {
  if (options.plain_sockets) {
    return std::make_unique<SocketDriver>(options);
  }
  return std::make_unique<LibraryDriver>(options);
}

int CountExtraConnections(const LocksBenchOptions& options) {
  if (options.mode != LoadMode::kHttp) {
    return 0;  // The one stream of the holds fits into the reserve of descriptors.
  }
  return (options.holds > 0 ? kHoldConnections : 0) +
         (options.impatient > 0 ? kCancelConnections : 0);
}

}  // namespace holdfast::bench
