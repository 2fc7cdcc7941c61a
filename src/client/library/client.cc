#include "holdfast/client.h"

#include <cstdlib>
#include <utility>

#include "client/library/acquire_all.h"
#include "client/library/client_impl.h"
#include "client/library/connect.h"
#include "client/library/follow_stream.h"
#include "client/library/hold_impl.h"
#include "client/library/observe.h"
#include "client/library/quota_impl.h"
#include "client/library/sharing.h"
#include "client/library/wire.h"
#include "client/library/wire_inspection.h"

namespace holdfast::client {

std::string NewRequestId() {
  return ToHex(RandomId());
}

Status Client::Impl::Stream(const std::function<RawRequest()>& make,
                            const std::function<Result<bool>(const std::string&)>& on_message,
                            const std::stop_token& stop) {
  return FollowStream(runner, make, on_message, options.timeout, stop);
}

Result<std::unique_ptr<Client>> Client::Create(const ClientOptions& options) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the library never changes the environment
  if (const char* profile = std::getenv("HOLDFAST_PROFILE");
      options.endpoints.empty() && profile != nullptr && *profile != '\0') {
    return CreateFromProfile(profile, options);
  }
  auto connection = Connect(options);
  if (!connection.ok()) {
    return connection.error();
  }
  return std::unique_ptr<Client>(
      new Client(std::make_unique<Impl>(connection->options, std::move(connection->transport))));
}

Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::~Client() = default;

Result<AcquireResult> Client::Acquire(const AcquireRequest& request) {
  if (const Status valid = CheckLockMode(request, /*is_campaign=*/false); !valid.ok()) {
    return valid.error();
  }
  AcquireRequest copy = request;
  return impl_->Acquire(copy, [&] { return Encode(copy); });
}

Result<AcquireResult> Client::Campaign(const CampaignRequest& request) {
  if (const Status valid = CheckLockMode(request.acquire, /*is_campaign=*/true); !valid.ok()) {
    return valid.error();
  }
  CampaignRequest copy = request;
  return impl_->Acquire(copy.acquire, [&] { return Encode(copy); });
}

Result<RenewResult> Client::Renew(const RenewRequest& request) {
  RenewRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<RenewResult>(Repeat::kIdempotent, Encode(copy), DecodeRenew);
}

Result<ReleaseResult> Client::Release(const ReleaseRequest& request) {
  ReleaseRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<ReleaseResult>(Repeat::kIdempotent, Encode(copy), DecodeRelease);
}

Result<ReleaseResult> Client::Resign(const ReleaseRequest& request) {
  ReleaseRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<ReleaseResult>(Repeat::kIdempotent, EncodeResign(copy), DecodeRelease);
}

Result<CancelResult> Client::Cancel(const CancelRequest& request) {
  CancelRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<CancelResult>(Repeat::kIdempotent, Encode(copy), DecodeCancel);
}

Result<DescribeResult> Client::Describe(const std::string& resource,
                                        const std::string& namespace_name) {
  return impl_->Ask<DescribeResult>(
      Repeat::kRead, EncodeDescribe(impl_->NamespaceOr(namespace_name), resource), DecodeDescribe);
}

Result<ListResult> Client::List(const ListRequest& request) {
  ListRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<ListResult>(Repeat::kRead, EncodeList(copy), DecodeList);
}

Result<ListHoldersResult> Client::ListHolders(const ListHoldersRequest& request) {
  ListHoldersRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask(Repeat::kRead, EncodeListHolders(copy), DecodeListHolders);
}

Result<CheckTokenResult> Client::CheckToken(const std::string& resource,
                                            std::uint64_t fencing_token,
                                            const std::string& namespace_name) {
  return impl_->Ask<CheckTokenResult>(
      Repeat::kRead, EncodeCheckToken(impl_->NamespaceOr(namespace_name), resource, fencing_token),
      DecodeCheckToken);
}

Result<AllotResult> Client::AllotToken(const std::string& resource,
                                       const std::string& namespace_name) {
  return impl_->Ask<AllotResult>(Repeat::kRead,
                                 EncodeAllotToken(impl_->NamespaceOr(namespace_name), resource),
                                 DecodeAllotToken);
}

Result<std::unique_ptr<Redlock>> Client::UseRedlock(const RedlockOptions& options) {
  return StartRedlock(impl_->runner, options, impl_->flow_options(), impl_->options.namespace_name);
}

Result<BreakResult> Client::Break(const BreakRequest& request) {
  BreakRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  // Repeated blindly it could break the next holder.
  return impl_->Ask(request.dry_run ? Repeat::kRead : Repeat::kOnce, EncodeBreak(copy),
                    DecodeBreak);
}

Status Client::Watch(const WatchRequest& request,
                     const std::function<bool(const WatchItem&)>& on_item,
                     const std::stop_token& stop) {
  WatchCursor cursor(request.after_index);
  const auto make = [&] {
    WatchRequest resumed = request;
    resumed.namespace_name = impl_->NamespaceOr(request.namespace_name);
    resumed.after_index = cursor.after_index();
    cursor.Restart();
    return EncodeWatch(resumed);
  };
  const auto on_message = [&](const std::string& body) -> Result<bool> {
    const Result<WatchItem> item = DecodeWatch(body);
    if (!item.ok()) {
      return item.error();
    }
    return !cursor.Accept(*item) || on_item(*item);
  };
  return impl_->Stream(make, on_message, stop);
}

std::unique_ptr<Hold> Client::Lock(const LockGoal& goal, LockCallback on_update) {
  LockGoal copy = goal;
  copy.acquire.namespace_name = impl_->NamespaceOr(goal.acquire.namespace_name);
  return StartLock(impl_->runner, copy, impl_->flow_options(), std::move(on_update));
}

LockUpdate Client::RunWhileHeld(const LockGoal& goal, const std::function<void(Work&)>& work) {
  const std::unique_ptr<Hold> hold = Lock(goal);
  hold->WaitUntilAcquired();
  if (auto begun = hold->BeginWork(); begun.has_value()) {
    work(*begun);
  }
  return Impl::EndHold(*this, *hold, goal);
}

AcquireAllResult Client::AcquireAll(const AcquireAllGoal& goal) {
  return AcquireInOrder(
      goal, [this] { return impl_->runner.Now(); },
      [this](const LockGoal& one) { return Lock(one); });
}

Result<OpenSessionResult> Client::OpenSession(const OpenSessionRequest& request) {
  OpenSessionRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->AskOnce<OpenSessionResult>(
      copy.request_id, copy.context, {}, [&] { return Encode(copy); }, DecodeOpenSession);
}

Result<KeepAliveResult> Client::KeepAlive(const KeepAliveRequest& request) {
  KeepAliveRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<KeepAliveResult>(Repeat::kIdempotent, Encode(copy), DecodeKeepAlive);
}

Result<CloseSessionResult> Client::CloseSession(const CloseSessionRequest& request) {
  CloseSessionRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<CloseSessionResult>(Repeat::kIdempotent, Encode(copy), DecodeCloseSession);
}

Result<SessionDescription> Client::DescribeSession(const std::string& session_id,
                                                   const std::string& namespace_name) {
  return impl_->Ask<SessionDescription>(
      Repeat::kRead, EncodeDescribeSession(impl_->NamespaceOr(namespace_name), session_id),
      DecodeDescribeSession);
}

std::unique_ptr<Session> Client::KeepSession(const SessionGoal& goal, SessionCallback on_update) {
  SessionGoal copy = goal;
  copy.open.namespace_name = impl_->NamespaceOr(goal.open.namespace_name);
  return StartSession(impl_->runner, copy, impl_->flow_options(), std::move(on_update));
}

Result<ProclaimResult> Client::Proclaim(const ProclaimRequest& request) {
  ProclaimRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask<ProclaimResult>(Repeat::kIdempotent, EncodeProclaim(copy), DecodeProclaim);
}

Result<LeaderInfo> Client::Leader(const std::string& resource, const std::string& namespace_name) {
  return impl_->Ask<LeaderInfo>(
      Repeat::kRead, EncodeLeader(impl_->NamespaceOr(namespace_name), resource), DecodeLeader);
}

Status Client::Observe(const std::string& resource, const std::string& namespace_name,
                       const std::function<bool(const LeaderInfo&)>& on_leader,
                       const std::stop_token& stop) {
  LeaderObserver observer;
  RawRequest request = EncodeObserve(impl_->NamespaceOr(namespace_name), resource);
  const auto on_message = [&](const std::string& body) -> Result<bool> {
    const Result<LeaderInfo> leader = DecodeLeader(body);
    if (!leader.ok()) {
      return leader.error();
    }
    return !observer.Accept(*leader) || on_leader(*leader);
  };
  return impl_->Stream([&]() -> RawRequest { return request; }, on_message, stop);
}

Result<NamespaceResult> Client::CreateNamespace(const std::string& name, const Policy& policy) {
  return impl_->Ask<NamespaceResult>(Repeat::kOnce, EncodeCreateNamespace(name, policy),
                                     DecodeNamespace);
}

Result<NamespaceResult> Client::SetNamespace(const std::string& name, const Policy& policy) {
  return impl_->Ask<NamespaceResult>(Repeat::kIdempotent, EncodeSetNamespace(name, policy),
                                     DecodeNamespace);
}

Result<NamespaceResult> Client::GetNamespace(const std::string& name) {
  return impl_->Ask<NamespaceResult>(Repeat::kRead, EncodeGetNamespace(name), DecodeNamespace);
}

Result<std::vector<NamespaceResult>> Client::ListNamespaces() {
  return impl_->Ask<std::vector<NamespaceResult>>(Repeat::kRead, EncodeListNamespaces(),
                                                  DecodeNamespaces);
}

Result<NamespaceResult> Client::DeleteNamespace(const std::string& name) {
  return impl_->Ask<NamespaceResult>(Repeat::kOnce, EncodeDeleteNamespace(name), DecodeNamespace);
}

Result<Blocks> Client::ListBlocks() {
  return impl_->Ask<Blocks>(Repeat::kRead, EncodeListBlocks(), DecodeBlocks);
}

Result<Block> Client::LiftBlock(const std::optional<std::string>& name_space,
                                const std::string& reason) {
  return impl_->Ask<Block>(Repeat::kOnce, EncodeLiftBlock(name_space, reason), DecodeLiftedBlock);
}

Result<FeatureLevelResult> Client::SetFeatureLevel(std::uint32_t level) {
  return impl_->Ask<FeatureLevelResult>(Repeat::kIdempotent, EncodeSetFeatureLevel(level),
                                        DecodeFeatureLevel);
}

Result<bool> Client::StepDown() {
  return StepDownWithReason({});
}

Result<bool> Client::StepDownWithReason(const std::string& reason) {
  return StepDownInEpoch(0, reason);
}

Result<bool> Client::StepDownInEpoch(std::uint64_t epoch, const std::string& reason) {
  return impl_->Ask<bool>(Repeat::kOnce, EncodeStepDown(epoch, reason), DecodeStepDown);
}

Result<CallerInfo> Client::WhoAmI() {
  return impl_->Ask(Repeat::kRead, EncodeWhoAmI(), DecodeCaller);
}

Result<SearchPage<FoundLock>> Client::SearchLocks(const LockSearch& search) {
  return impl_->Ask(Repeat::kRead, EncodeSearchLocks(search), DecodeFoundLocks);
}

Result<SearchPage<FoundWait>> Client::ListWaits(const Search& search) {
  return impl_->Ask(Repeat::kRead, EncodeListWaits(search), DecodeFoundWaits);
}

Result<SearchPage<FoundSession>> Client::ListSessions(const SessionSearch& search) {
  return impl_->Ask(Repeat::kRead, EncodeListSessions(search), DecodeFoundSessions);
}

Result<std::vector<LeaderChange>> Client::ListLeaderChanges() {
  return impl_->Ask(Repeat::kRead, EncodeListLeaderChanges(), DecodeLeaderChanges);
}

Result<DetailedDescription> Client::DescribeInDetail(const std::string& resource,
                                                     const std::string& namespace_name) {
  return impl_->Ask(Repeat::kRead, EncodeDescribe(impl_->NamespaceOr(namespace_name), resource),
                    DecodeDetailedDescription);
}

Result<StatusWithAlarms> Client::GetStatusWithAlarms() {
  return impl_->Ask(Repeat::kRead, EncodeGetStatus(), DecodeStatusWithAlarms);
}

Result<std::string> Client::RemoveNode(const std::string& name) {
  return impl_->Ask<std::string>(Repeat::kIdempotent, EncodeRemoveNode(name), DecodeRemoveNode);
}

Result<DetailedStatus> Client::GetDetailedStatus() {
  return impl_->Ask<DetailedStatus>(Repeat::kRead, EncodeGetStatus(), DecodeDetailedStatus);
}

void Client::SetTokenSource(std::function<std::string()> source) {
  impl_->runner.SetTokenSource(std::move(source));
}

void Client::SetLinger(std::optional<Duration> linger) {
  impl_->runner.SetLinger(linger);
}

Result<Members> Client::ListMembers() {
  return impl_->Ask<Members>(Repeat::kRead, EncodeListMembers(), DecodeMembers);
}

Result<ServiceStatus> Client::GetStatus() {
  return impl_->Ask<ServiceStatus>(Repeat::kRead, EncodeGetStatus(), DecodeStatus);
}

Result<HotResources> Client::ListHotResources(const std::string& namespace_name,
                                              std::uint32_t limit) {
  return impl_->Ask<HotResources>(Repeat::kRead, EncodeListHotResources(namespace_name, limit),
                                  DecodeHotResources);
}

Result<RegionsStatus> Client::DescribeRegions() {
  return impl_->Ask<RegionsStatus>(Repeat::kRead, EncodeDescribeRegions(), DecodeRegions);
}

Result<DetailedRegionsStatus> Client::DescribeRegionsInDetail() {
  return DescribeRegionsInDetail(Duration::max());
}

Result<DetailedRegionsStatus> Client::DescribeRegionsInDetail(Duration timeout) {
  return impl_->Ask<DetailedRegionsStatus>(Repeat::kRead, EncodeDescribeRegions(),
                                           DecodeDetailedRegions, timeout);
}

Result<SteerResult> Client::SteerRegions(const SteerRequest& request) {
  return SteerRegionsWithReason(request, {});
}

Result<SteerResult> Client::SteerRegionsWithReason(const SteerRequest& request,
                                                   const std::string& reason) {
  return impl_->Ask<SteerResult>(Repeat::kIdempotent, EncodeSteerRegions(request, reason),
                                 DecodeSteerRegions);
}

Result<MovePlan> Client::PlanMove(const std::string& domain, const std::string& region) {
  return impl_->Ask(Repeat::kRead, EncodePlanMove(domain, region), DecodeMovePlan);
}

Result<NamespaceResult> Client::AliasNamespace(const std::string& name, const std::string& target) {
  return impl_->Ask<NamespaceResult>(Repeat::kIdempotent, EncodeAliasNamespace(name, target),
                                     DecodeNamespace);
}

std::optional<Home> Client::LastHome() const {
  const std::string home = impl_->runner.LastHome();
  const std::size_t at = home.find('@');
  return at == std::string::npos ? std::nullopt
                                 : std::optional(Home{home.substr(0, at), home.substr(at + 1)});
}

std::unique_ptr<Quota> Client::KeepQuota(const QuotaGoal& goal) {
  return StartQuota(impl_->runner, {goal.region, impl_->NamespaceOr(goal.namespace_name)});
}

Result<SetPoolResult> Client::SetPool(const std::string& pool, const PoolSpec& spec,
                                      const std::string& namespace_name) {
  return impl_->Ask<SetPoolResult>(Repeat::kIdempotent,
                                   EncodeSetPool(impl_->NamespaceOr(namespace_name), pool, spec),
                                   DecodeSetPool);
}

Result<bool> Client::DropPool(const std::string& pool, const std::string& namespace_name) {
  // Repeated blindly it could drop one that somebody has just made anew.
  return impl_->Ask<bool>(Repeat::kOnce, EncodeDropPool(impl_->NamespaceOr(namespace_name), pool),
                          DecodeDropPool);
}

Result<Pool> Client::DescribePool(const std::string& pool, const std::string& namespace_name) {
  return impl_->Ask<Pool>(Repeat::kRead,
                          EncodeDescribePool(impl_->NamespaceOr(namespace_name), pool),
                          DecodeDescribePool);
}

Result<PoolPage> Client::ListPools(const std::string& prefix, const std::string& page_token,
                                   const std::string& namespace_name) {
  return impl_->Ask<PoolPage>(
      Repeat::kRead, EncodeListPools(impl_->NamespaceOr(namespace_name), prefix, page_token),
      DecodeListPools);
}

}  // namespace holdfast::client
