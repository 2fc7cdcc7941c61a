// The client of Holdfast for programs of this repository: one blocking call per verb of the API,
// and objects that keep a lock or a session alive in the background (hold.h, session.h,
// candidate.h). A thin shell around the state machines of this module; gRPC stays in transport.cc.
//
// Every method is thread-safe, and none may be called from a callback. Domain refusals are data in
// the result. Failed attempts are retried inside the call, with the same request id and on the next
// endpoint, for at most `timeout`. The errors that calls give:
//
//   kInvalidArgument (with field and limit), kUnauthenticated, kPermissionDenied, kNotFound,
//   kAlreadyExists, kUnsupported: refused by the service. kOverloaded, kUnavailable: nothing was
//   done.
//
//   kUnknownOutcome: it may have been done. Verbs with a request id may be asked again with the
//   same one; renew, release, resign, cancel, close, proclaim, namespace set and
//   SetPool may simply be repeated; after break, namespace create and delete, and DropPool, look
//   before repeating.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "holdfast/candidate.h"
#include "holdfast/central_pools.h"
#include "holdfast/export.h"
#include "holdfast/hold.h"
#include "holdfast/hold_set.h"
#include "holdfast/identities.h"
#include "holdfast/inspection.h"
#include "holdfast/members.h"
#include "holdfast/metrics.h"
#include "holdfast/pools.h"
#include "holdfast/quota.h"
#include "holdfast/recovery.h"
#include "holdfast/redlock.h"
#include "holdfast/regions.h"
#include "holdfast/result.h"
#include "holdfast/run_once.h"
#include "holdfast/session.h"
#include "holdfast/time.h"
#include "holdfast/types.h"

namespace holdfast::client {

// The order in which a client tries its endpoints.
enum class EndpointOrder {
  kRandom,  // Each client has its own, so that clients spread over the nodes.
  kListed,
};

struct ClientOptions {
  // HOST:PORT; see endpoint_order. Without any, the profile in HOLDFAST_PROFILE is used.
  std::vector<std::string> endpoints;
  std::string namespace_name;  // of requests that name none; empty: "default"
  std::string token;           // sent as `authorization: Bearer <token>`; empty: none
  bool tls = false;
  std::string tls_ca_file;    // PEM; empty: the system's roots
  std::string tls_cert_file;  // PEM, with tls_key_file: the client's own certificate
  std::string tls_key_file;
  Duration timeout =
      Seconds(10);  // of a whole call with its retries; an acquire's wait comes on top
  Duration attempt_timeout = Seconds(3);  // of one attempt, the connecting included
  std::shared_ptr<Metrics> metrics;       // told what happens; null: nobody is
  // Unset: what HOLDFAST_ENDPOINT_ORDER says, and otherwise kRandom.
  std::optional<EndpointOrder> endpoint_order = std::nullopt;
  // Lets a token go to another machine without TLS, as an endpoint that begins with http:// does.
  bool allow_cleartext_token = false;
};

// 32 hexadecimal digits from the CSPRNG.
HOLDFAST_API std::string NewRequestId();

class HOLDFAST_API Client {
 public:
  // Checks the options and reads the certificates; connects only when it is first needed.
  static Result<std::unique_ptr<Client>> Create(const ClientOptions& options);
  // Takes the endpoints, the CA and the token from a folder that `holdfast identity add` has
  // written. The client reads the token again when the service rejects it.
  static Result<std::unique_ptr<Client>> CreateFromProfile(const std::string& folder,
                                                           ClientOptions options = {});
  // What Lock, KeepSession, AcquireAll, Lead, UseRedlock and KeepQuota made must be gone before.
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // --- locks ---
  Result<AcquireResult> Acquire(const AcquireRequest& request);
  Result<RenewResult> Renew(const RenewRequest& request);
  Result<ReleaseResult> Release(const ReleaseRequest& request);
  Result<CancelResult> Cancel(const CancelRequest& request);
  Result<DescribeResult> Describe(const std::string& resource,
                                  const std::string& namespace_name = {});
  Result<ListResult> List(const ListRequest& request);
  Result<ListHoldersResult> ListHolders(const ListHoldersRequest& request);
  Result<CheckTokenResult> CheckToken(const std::string& resource, std::uint64_t fencing_token,
                                      const std::string& namespace_name = {});
  Result<BreakResult> Break(const BreakRequest& request);

  // Blocks and calls `on_item` in the calling thread for each item, until it returns false, `stop`
  // is requested or an error is final. A broken stream is resumed after the last index that was
  // seen.
  Status Watch(const WatchRequest& request, const std::function<bool(const WatchItem&)>& on_item,
               const std::stop_token& stop = {});

  // Acquires (or campaigns), then renews in the background until released or lost; see hold.h.
  std::unique_ptr<Hold> Lock(const LockGoal& goal, LockCallback on_update = {});
  // Blocks: acquires, runs `work` in the calling thread, and releases when it has returned. The end
  // tells: kReleased, it was held all the time; kLost, it was lost on the way or before the work
  // began; kNotAcquired, nothing was run.
  LockUpdate RunWhileHeld(const LockGoal& goal, const std::function<void(Work&)>& work);
  // Blocks: takes several locks in the order of their names, and all or none; see hold_set.h.
  AcquireAllResult AcquireAll(const AcquireAllGoal& goal);

  // --- jobs that run once; see run_once.h ---
  // Blocks: runs `job` in the calling thread under the lock, unless it is done. A request to `stop`
  // ends the wait with kCancelled, or asks the job to stop.
  RunOnceResult RunOnce(const RunOnceGoal& goal, const Job& job, const std::stop_token& stop = {});
  // These are the requests that RunOnce is made of. They may be repeated. CheckPeriod asks about
  // the period in which a call that has lasted for `elapsed` began.
  Result<CheckRunResult> CheckPeriod(const std::string& resource, const Once& once,
                                     Duration elapsed, const std::string& namespace_name = {},
                                     const std::stop_token& stop = {});
  Result<CheckRunResult> CheckRun(const std::string& resource, const Once& once,
                                  const std::string& namespace_name = {},
                                  const std::stop_token& stop = {});
  Result<RecordRunResult> RecordRun(const std::string& resource, const std::string& lease_id,
                                    const DueRun& run, const std::string& namespace_name = {});
  // Lists records by lock, and the oldest first.
  Result<SearchPage<RunRecord>> ListRuns(const RunSearch& search);
  // Makes the job due again for this key, or fails with kNotFound if it has no such record. It
  // needs an administrator.
  Status ForgetRun(const std::string& resource, const std::string& key, const std::string& reason,
                   const std::string& namespace_name = {});

  // --- locks that are kept elsewhere ---
  // The next token, for whoever holds such a lock. Look whether it is still held when this returns.
  Result<AllotResult> AllotToken(const std::string& resource,
                                 const std::string& namespace_name = {});
  // Checks the options; connects when it is first needed. See redlock.h.
  Result<std::unique_ptr<Redlock>> UseRedlock(const RedlockOptions& options);

  // --- sessions ---
  Result<OpenSessionResult> OpenSession(const OpenSessionRequest& request);
  Result<KeepAliveResult> KeepAlive(const KeepAliveRequest& request);
  Result<CloseSessionResult> CloseSession(const CloseSessionRequest& request);
  Result<SessionDescription> DescribeSession(const std::string& session_id,
                                             const std::string& namespace_name = {});

  // Opens a session and keeps it alive in the background until closed or expired; see session.h.
  std::unique_ptr<Session> KeepSession(const SessionGoal& goal, SessionCallback on_update = {});

  // --- elections ---
  Result<AcquireResult> Campaign(const CampaignRequest& request);
  Result<ProclaimResult> Proclaim(const ProclaimRequest& request);
  Result<ReleaseResult> Resign(const ReleaseRequest& request);
  Result<LeaderInfo> Leader(const std::string& resource, const std::string& namespace_name = {});
  // As Watch. Tokens strictly rise from one leader to the next; the same leader comes again when
  // its value changed.
  Status Observe(const std::string& resource, const std::string& namespace_name,
                 const std::function<bool(const LeaderInfo&)>& on_leader,
                 const std::stop_token& stop = {});

  // Campaigns in the background and runs `work` whenever elected; see candidate.h.
  std::unique_ptr<Candidate> Lead(const ElectionGoal& goal, LeaderWork work);

  // Where to look for another token when the service refuses the one of ClientOptions, such as a
  // file that somebody has changed meanwhile. Called by the client's own thread. An empty text
  // means that there is none.
  void SetTokenSource(std::function<std::string()> source);

  // An agent releases what this client has as soon as its connection closes. From now on it waits
  // so long for that, as when a child process has to be stopped first; nothing: until the lease or
  // session ends by itself, as a server does. Servers take no notice.
  void SetLinger(std::optional<Duration> linger);

  // --- administration ---
  Result<NamespaceResult> CreateNamespace(const std::string& name, const Policy& policy);
  Result<NamespaceResult> SetNamespace(const std::string& name, const Policy& policy);
  Result<NamespaceResult> GetNamespace(const std::string& name);
  Result<std::vector<NamespaceResult>> ListNamespaces();
  Result<NamespaceResult> DeleteNamespace(const std::string& name);
  Result<Blocks> ListBlocks();
  // Ends the block after a restore early, and returns what was left of it. Without a namespace it
  // ends all blocks. NOT_FOUND if no block is left at all.
  Result<Block> LiftBlock(const std::optional<std::string>& name_space, const std::string& reason);
  // Returns the feature level of the service, which rises by itself. It waits until that has
  // reached `level`, and is kUnavailable after the timeout. An unknown level is kUnsupported.
  Result<FeatureLevelResult> SetFeatureLevel(std::uint32_t level);
  // Passes a backup file to `write` in order, without verifying it. If the download breaks off,
  // another file begins at offset 0. It needs an administrator of all namespaces.
  Status DownloadBackup(
      const std::function<Status(std::uint64_t offset, const std::string& data)>& write);
  Result<ServiceStatus> GetStatus();
  // The node that answers lets another one lead; false if it does not lead.
  Result<bool> StepDown();
  // The same, with a reason for the audit log and the history of leader changes.
  Result<bool> StepDownWithReason(const std::string& reason);
  // Any node passes this on to the leader, which steps down only if it leads in `epoch`.
  Result<bool> StepDownInEpoch(std::uint64_t epoch, const std::string& reason);
  // Forgets a node of a replicated cluster that is gone for good: the log no longer waits for it.
  // The text says why not; empty: it was done.
  Result<std::string> RemoveNode(const std::string& name);
  // The same as GetStatus, with further details.
  Result<DetailedStatus> GetDetailedStatus();
  // Of all namespaces that the caller may use if `namespace_name` is empty. `limit`: 0 .. 1024.
  Result<HotResources> ListHotResources(const std::string& namespace_name, std::uint32_t limit);

  // Who the node or agent that answers knows by gossip.
  Result<Members> ListMembers();

  // --- identities; see identities.h. Each call may be repeated. ---
  Result<IdentityResult> AddIdentity(const IdentityRequest& request);
  Result<IdentityResult> SetIdentity(const IdentityRequest& request);
  Result<IdentityResult> RemoveIdentity(const IdentityRequest& request);
  Result<IdentityResult> ImportIdentity(const IdentityRequest& request);
  Result<IdentityResult> AddToken(const IdentityRequest& request);
  Result<IdentityResult> RevokeToken(const IdentityRequest& request);
  Result<SearchPage<IdentityInfo>> ListIdentities(const std::string& prefix, bool with_removed,
                                                  const std::string& page_token);
  // These two copy revocations between clusters, and fail with kUnsupported until the service has
  // reached feature level 8. The list has the SHA-256 of each revoked token that begins with these
  // hexadecimal digits, the oldest first.
  Result<std::vector<std::string>> ListRevokedTokens(const std::string& prefix = {});
  // A long list takes several requests, so after an error some of its tokens may be revoked.
  Status RevokeTokens(const std::vector<std::string>& sha256, const std::string& reason);

  // --- inspection; see inspection.h ---
  Result<CallerInfo> WhoAmI();
  Result<SearchPage<FoundLock>> SearchLocks(const LockSearch& search);
  // Lists the requests that wait for a lock, the longest wait first.
  Result<SearchPage<FoundWait>> ListWaits(const Search& search);
  Result<SearchPage<FoundSession>> ListSessions(const SessionSearch& search);
  // Lists the latest changes of a cluster's leader, the newest first.
  Result<std::vector<LeaderChange>> ListLeaderChanges();
  // These two are Describe and GetDetailedStatus with more fields, and work wherever those do.
  Result<DetailedDescription> DescribeInDetail(const std::string& resource,
                                               const std::string& namespace_name = {});
  Result<StatusWithAlarms> GetStatusWithAlarms();

  // --- regions; kUnsupported from a service without a global tier ---
  Result<RegionsStatus> DescribeRegions();
  // The same, with the codes of the alarms and the recent moves of domains.
  Result<DetailedRegionsStatus> DescribeRegionsInDetail();
  // The same, but it gives up after `timeout` if that is shorter than the client's own.
  Result<DetailedRegionsStatus> DescribeRegionsInDetail(Duration timeout);
  // May be repeated, and is to be while it is pending.
  Result<SteerResult> SteerRegions(const SteerRequest& request);
  // The same, with a reason for the audit log.
  Result<SteerResult> SteerRegionsWithReason(const SteerRequest& request,
                                             const std::string& reason);
  // Reports what a move of the domain to this region would end, and changes nothing.
  Result<MovePlan> PlanMove(const std::string& domain, const std::string& region);
  // In the region that is asked. DeleteNamespace removes it.
  Result<NamespaceResult> AliasNamespace(const std::string& name, const std::string& target);
  // Of the latest answer that was about a namespace of a domain, if there was any.
  std::optional<Home> LastHome() const;

  // --- pools of quota ---
  // Keeps this program's part of pools in the background and decides in its memory; see quota.h.
  std::unique_ptr<Quota> KeepQuota(const QuotaGoal& goal);
  // Makes the pool, or changes it to this.
  Result<SetPoolResult> SetPool(const std::string& pool, const PoolSpec& spec,
                                const std::string& namespace_name = {});
  // False: there is none.
  Result<bool> DropPool(const std::string& pool, const std::string& namespace_name = {});
  Result<Pool> DescribePool(const std::string& pool, const std::string& namespace_name = {});
  // Those that begin with `prefix`, by name. An empty `page_token` begins.
  Result<PoolPage> ListPools(const std::string& prefix, const std::string& page_token = {},
                             const std::string& namespace_name = {});

  // --- central pools ---
  // Creates the pool, or changes it. Its buckets keep what they have spent. Safe to repeat.
  // `store_keys` sets whether the pool stores the text of keys that are longer than 15 bytes, so
  // that ListKeyUsage() can show it. Without it, that does not change.
  Result<SetCentralPoolResult> SetCentralPool(const std::string& pool, const LimitSpec& spec,
                                              const std::string& namespace_name = {},
                                              std::optional<bool> store_keys = {});
  // Deletes the pool and forgets its keys. Returns false if there is no such central pool.
  Result<bool> DropCentralPool(const std::string& pool, const std::string& namespace_name = {});
  // With a key, the result also describes that key's bucket.
  Result<CentralPool> DescribeCentralPool(const std::string& pool, const std::string& key = {},
                                          const std::string& namespace_name = {});
  // Lists the pools that begin with `prefix`, by name. The first page has an empty `page_token`.
  Result<CentralPoolPage> ListCentralPools(const std::string& prefix,
                                           const std::string& page_token = {},
                                           const std::string& namespace_name = {});
  // Sets or removes the plans of 1 to 500 different keys, either all or none. The keys keep what
  // they have spent. Safe to repeat.
  Result<SetKeyPlansResult> SetKeyPlans(const std::string& pool,
                                        const std::vector<KeyPlanChange>& changes,
                                        const std::string& namespace_name = {});
  // Lists the keys that have a plan, or that have used something in the current or the previous
  // window. Their order has no meaning.
  Result<KeyUsagePage> ListKeyUsage(const ListKeyUsageRequest& request);

  // --- rate limit requests ---
  // Both methods decide 1 to 256 prices as one request. A refusal is a normal result. A mistake,
  // such as a missing key or an unknown pool, is an error that names the field, and spends nothing.
  // A request is never sent twice, so after kUnknownOutcome the tokens may have been spent.
  //
  // Asks a server, which decides central pools only. Either all prices are paid, or none.
  Result<TakeResult> Take(const std::vector<Price>& prices, const std::string& namespace_name = {},
                          const TakeOptions& options = {});
  // Asks an agent, which decides leased, central and local limits in its own namespace. The
  // client's endpoint must be the agent's gRPC address.
  Result<TakeResult> Allow(const std::vector<Price>& prices, const TakeOptions& options = {});
  // How many requests were admitted, or had a charge or a refund, without being `counted`.
  std::uint64_t UncheckedRequests() const;
  // The client warns of the first such request at once, then at most every 10 seconds, and when it
  // is destroyed. This sends the warnings to `handler` instead of standard error. Call it before
  // the first request. The handler runs on a caller's thread, and must not call the client.
  void SetWarningHandler(std::function<void(std::string_view)> handler);

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::client
