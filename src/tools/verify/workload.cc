#include "tools/verify/workload.h"

#include <algorithm>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/base/id.h"
#include "common/base/lock_name.h"
#include "tools/verify/recorded_client.h"
#include "tools/verify/recorder.h"
#include "tools/verify/worker.h"

namespace holdfast::verify {
namespace {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;

constexpr Duration kLook = Millis(100);
constexpr Duration kSayEvery = Seconds(5);
constexpr Duration kHurryMin = Millis(2);
constexpr Duration kHurryMax = Millis(500);
constexpr Duration kDurationMax = std::chrono::hours(24 * 7);
constexpr std::size_t kPrefixMax = 200;

Status Check(const WorkloadOptions& options) {
  if (options.clients < 1 || options.clients > kClientsMax) {
    return InvalidArgument("clients", "1 to 256", "the number of clients is out of range");
  }
  if (options.resources < 1 || options.resources > kResourcesMax) {
    return InvalidArgument("resources", "1 to 10000", "the number of resources is out of range");
  }
  if (options.duration < Seconds(1) || options.duration > kDurationMax) {
    return InvalidArgument("duration", "1s to 168h", "the duration is out of range");
  }
  if (options.ttl < Millis(100) || options.ttl > Seconds(600)) {
    return InvalidArgument("ttl", "100ms to 10m", "the TTL is out of range");
  }
  if (options.operations_max < 100 || options.operations_max > kOperationsMax) {
    return InvalidArgument("max-operations", "100 to 5000000",
                           "the maximum number of operations is out of range");
  }
  if (options.prefix.empty() || options.prefix.size() > kPrefixMax) {
    return InvalidArgument("prefix", "1 to 200 characters", "the prefix is empty or too long");
  }
  return {};
}

// A client with its connections.
struct Member {
  std::unique_ptr<client::Client> patient;
  std::unique_ptr<client::Client> hurried;
  std::unique_ptr<Worker> worker;
  std::thread thread;
};

class Run {
 public:
  Run(const WorkloadOptions& options, std::string prefix)
      : options_(options), prefix_(std::move(prefix)), recorder_(options.operations_max) {
    scene_.recorder = &recorder_;
    scene_.resources = &resources_;
    scene_.name_space =
        options.connection.namespace_name.empty() ? "default" : options.connection.namespace_name;
  }
  ~Run() { Join(); }
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  Result<WorkloadResult> Go() {
    const Status ready = Prepare();
    if (!ready.ok()) {
      return ready.error();
    }
    begin_ = clock_.Now();
    for (int number = 0; number < options_.clients; ++number) {
      const Status started = StartMember(number);
      if (!started.ok()) {
        return started.error();
      }
    }
    observer_thread_ = std::thread([this] { ObserveLeaders(); });
    Watch();
    WorkloadResult result;
    result.history.limit_reached = recorder_.Full();
    result.stopped = options_.stop.stop_requested();
    Join();
    if (const auto fatal = scene_.fatal()) {
      return *fatal;
    }
    for (const Member& member : members_) {
      result.unresolved += member.worker->unresolved();
    }
    members_.clear();
    result.history.operations = recorder_.Take();
    result.history.request_memory = request_memory_;
    result.history.lock_delay = why_not_shared_.empty() ? lock_delay_ : Duration{};
    result.why_not_shared = why_not_shared_;
    result.prefix = prefix_;
    result.lasted = clock_.Now() - begin_;
    result.late_writes_refused = resources_.refused();
    return result;
  }

 private:
  Result<std::unique_ptr<client::Client>> Connect(Duration timeout) const {
    client::ClientOptions connection = options_.connection;
    connection.timeout = std::min(connection.timeout, timeout);
    connection.attempt_timeout = std::min(connection.attempt_timeout, connection.timeout);
    auto client = client::Client::Create(connection);
    if (client.ok()) {
      (*client)->SetLinger(std::nullopt);  // for the checkers a lost connection ends nothing
    }
    return client;
  }

  // Acquires and releases one lock, and returns how long the release took.
  Result<Duration> Probe(client::Client& probe, bool shared) {
    client::AcquireRequest request;
    request.resource = prefix_ + "/probe";
    request.request_id = client::NewRequestId();
    request.owner = "verify";
    request.ttl = options_.ttl;
    request.shared = shared;
    const auto asked = probe.Acquire(request);
    if (!asked.ok()) {
      return asked.error();
    }
    if (const client::Refusal* refusal = asked->refused()) {
      return Error{ErrorCode::kUnavailable,
                   std::string("the service refuses to grant a lock: ") + Name(refusal->code),
                   {},
                   {}};
    }
    const BootTime before = clock_.Now();
    const auto released = probe.Release({.namespace_name = {},
                                         .resource = request.resource,
                                         .lease_id = asked->granted()->lease_id});
    if (!released.ok()) {
      return released.error();
    }
    return clock_.Now() - before;
  }

  // One lock and one look at the policy, so that what cannot work ends here.
  Status Prepare() {
    auto probe = Connect(options_.connection.timeout);
    if (!probe.ok()) {
      return probe.error();
    }
    const Result<Duration> latency = Probe(**probe, /*shared=*/false);
    if (!latency.ok()) {
      return latency.error();
    }
    hurry_ = std::clamp(*latency * 5 / 4, kHurryMin, kHurryMax);
    // Who may not see the policy goes on with its default, and relies on no lock-delay.
    if (const auto found = (*probe)->GetNamespace(scene_.name_space); found.ok()) {
      request_memory_ = found->policy.request_memory.value_or(request_memory_);
      lock_delay_ = found->policy.lock_delay.value_or(Duration{});
    }
    return PrepareShared(**probe);
  }

  Status PrepareShared(client::Client& probe) {
    if (options_.shared == false) {
      why_not_shared_ = "--no-shared was given";
      return {};
    }
    const Result<Duration> probed = Probe(probe, /*shared=*/true);
    if (probed.ok()) {
      return {};
    }
    if (options_.shared.has_value() || probed.error().code != ErrorCode::kUnsupported) {
      return probed.error();
    }
    why_not_shared_ = probed.error().message;
    return {};
  }

  Status StartMember(int number) {
    auto patient = Connect(options_.connection.timeout);
    auto hurried = Connect(hurry_);
    if (!patient.ok() || !hurried.ok()) {
      return patient.ok() ? hurried.error() : patient.error();
    }
    members_.emplace_back();
    Member& member = members_.back();
    member.patient = std::move(*patient);
    member.hurried = std::move(*hurried);
    Worker::Options worker;
    worker.prefix = prefix_;
    worker.resources = options_.resources;
    worker.ttl = options_.ttl;
    worker.shared = why_not_shared_.empty();
    worker.seed = options_.seed * 1'000'003 + static_cast<std::uint64_t>(number);
    member.worker = std::make_unique<Worker>(
        std::make_unique<RecordedClient>(scene_, "c" + std::to_string(number), *member.patient,
                                         *member.hurried),
        stop_, worker);
    member.thread = std::thread([worker_of = member.worker.get()] { worker_of->Run(); });
    return {};
  }

  void ObserveLeaders() {
    auto observer = Connect(options_.connection.timeout);
    if (!observer.ok()) {
      return;
    }
    const std::string resource = prefix_ + "/election";
    const auto see = [&](const client::LeaderInfo& leader) {
      ClientOp op;
      op.kind = ClientOpKind::kObserve;
      op.answer = ClientAnswer::kYes;
      op.client = "observer";
      op.name_space = scene_.name_space;
      op.resource = resource;
      op.token = leader.vacant ? 0 : leader.fencing_token;
      op.invoked = clock_.Now();
      op.answered = op.invoked;
      recorder_.Add(std::move(op));
      return !stop_.raised();
    };
    while (!stop_.raised()) {
      (void)(*observer)->Observe(resource, {}, see, observing_.get_token());
      stop_.Pause(kLook);
    }
  }

  void Watch() {
    BootTime say = begin_ + kSayEvery;
    const BootTime end = begin_ + options_.duration;
    while (clock_.Now() < end && !options_.stop.stop_requested() && !recorder_.Full() &&
           !scene_.fatal().has_value()) {
      stop_.Pause(std::min(kLook, end - clock_.Now()));
      if (options_.progress != nullptr && clock_.Now() >= say) {
        fmt::print(options_.progress, "{:4} s  {} operations\n",
                   ToMillis(clock_.Now() - begin_) / 1000, recorder_.size());
        say += kSayEvery;
      }
    }
  }

  void Join() {
    stop_.Raise();
    observing_.request_stop();
    for (Member& member : members_) {
      if (member.thread.joinable()) {
        member.thread.join();
      }
    }
    if (observer_thread_.joinable()) {
      observer_thread_.join();
    }
  }

  const WorkloadOptions& options_;
  const std::string prefix_;
  SystemClock clock_;
  BootTime begin_{};
  Duration request_memory_ = Seconds(600);
  Duration lock_delay_{};
  std::string why_not_shared_;
  Duration hurry_ = kHurryMin;
  Recorder recorder_;
  ProtectedResources resources_;
  Scene scene_;
  StopSign stop_;
  std::stop_source observing_;
  std::vector<Member> members_;
  std::thread observer_thread_;
};

}  // namespace

Result<WorkloadResult> RunWorkload(const WorkloadOptions& options) {
  if (const Status possible = Check(options); !possible.ok()) {
    return possible.error();
  }
  // Another run with this prefix may have left leases behind.
  Run run(options, EscapedLockName(options.prefix + "/" + ToHex(RandomId()).substr(0, 8)));
  return run.Go();
}

}  // namespace holdfast::verify
