// The control loop of a region's leader. It keeps the region's record in the global tier fresh,
// which is what lets the region serve its domains, and it carries out takeovers, planned moves and
// admin requests. One controller exists for as long as one node leads.
//
// The controller decides little itself. It owns the classes that do, and runs them in this cycle:
//
//   1. Plan: each class adds its changes to one transaction.
//   2. Send the transaction. It also renews, and reads the whole tier. Only one is in flight.
//   3. Commit the response to the region's own log, as a LearnTopology command.
//   4. Only then extend the validity of the domains that the response shows as this region's.
//
// Each plan is made from the tier and the log alone, so a new leader needs nothing from the
// previous one. docs/internals/protocols/regions.md has the rules. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/engine/status.h"
#include "service/region/admin_queue.h"
#include "service/region/alarms.h"
#include "service/region/alias_handler.h"
#include "service/region/alias_recorder.h"
#include "service/region/alias_restorer.h"
#include "service/region/domain_handover.h"
#include "service/region/domain_takeover.h"
#include "service/region/domain_validity.h"
#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/namespace_handler.h"
#include "service/region/peer_regions.h"
#include "service/region/recovery_handler.h"
#include "service/region/renewer.h"
#include "service/region/run_sender.h"
#include "service/region/steering_handler.h"
#include "service/region/tier_cache.h"
#include "service/region/tier_membership.h"
#include "service/region/token_raiser.h"
#include "service/region/transport.h"

namespace holdfast::region {

// The state that all region controllers of one process share, one after the other.
struct ProcessState {
  // The last id of a call or a watch. Ids are never reused, so a late response matches nothing.
  std::uint64_t last_call_id = 0;
  engine::RegionStats counters;
  // The result of the last health check of the tier's etcd members.
  std::vector<etcd::EndpointHealth> voters;
};

class RegionController {
 public:
  // The node must be the leader. All references must outlive the controller.
  RegionController(const LocalRegion& local, InternalClient& client, Transport& transport,
                   ProcessState& process, BootTime now);
  ~RegionController();
  RegionController(const RegionController&) = delete;
  RegionController& operator=(const RegionController&) = delete;

  // Queues a SteerRegions, a SetAlias, or a ChangeNamespace for a namespace of a domain. The
  // response goes out through the InternalClient.
  void SubmitAdminRequest(const engine::ReplyTo& from, core::Command command, BootTime now);
  // Fails all queued admin requests. Call it when the node is no longer the leader.
  void Resign() { admin_queue_.FailAll("this node is no longer the leader"); }
  // These take the results of Transport::SendToTier and Transport::WatchTier.
  void OnTierResponse(std::uint64_t call, const etcd::Answer& response, BootTime now);
  void OnTierWatch(std::uint64_t watch, const etcd::WatchNews& news, BootTime now);

  // Runs one step of the loop. Call it after every input and at NextWake(). Returns false if
  // nothing was due.
  bool Advance(BootTime now);
  BootTime NextWake() const { return wake_at_; }
  // Makes the next Advance run a step.
  void Wake() { wake_at_ = BootTime{}; }

  // The epoch of the leadership that this controller belongs to.
  std::uint64_t leader_epoch() const { return leader_epoch_; }
  const TierCache& tier() const { return tier_; }
  const TierMembership& membership() const { return membership_; }
  const DomainValidity& validity() const { return validity_; }
  const DomainHandover& handover() const { return handover_; }
  const AliasRestorer& alias_restorer() const { return alias_restorer_; }
  const TokenRaiser& token_raiser() const { return token_raiser_; }
  // These add what only the leader knows to a status response and to the metrics.
  void Describe(core::RegionsView& view, BootTime now) const;
  void Describe(const std::string& domain, core::MovePlanView& plan, BootTime now) const;
  void Describe(engine::RegionStats& stats, BootTime now) const;

 private:
  void RunAdminRequests(TierTxn& txn, BootTime now);
  std::optional<AdminResponse> DispatchAdminRequest(AdminRequest& request, TierTxn& txn,
                                                    BootTime now);
  void Plan(TierTxn& txn, BootTime now);
  void Send(TierTxn& txn, bool has_admin_changes, BootTime now);
  void ReadTier(const etcd::TxnResult& result, TierPosition expected, BootTime now);
  void LogTopology(std::optional<BootTime> valid_from, BootTime now);
  void CountRenewal(const core::Topology& topology, BootTime valid_from, BootTime now);
  TierPosition FurthestKnownPosition() const;
  AlarmList ListAlarms(BootTime now) const;

  const LocalRegion& local_;
  InternalClient& client_;
  Transport& transport_;
  ProcessState& process_;
  const std::uint64_t leader_epoch_;

  // The tier and the other regions.
  TierCache tier_{local_};
  TierMembership membership_{local_};
  Renewer renewer_;
  PeerRegions peers_{client_, local_.name()};

  // Domains and aliases.
  DomainValidity validity_{local_, client_, tier_, membership_, renewer_};
  DomainTakeover takeover_{local_, tier_, renewer_, peers_};
  RunSender run_sender_{local_, client_, peers_};
  DomainHandover handover_{local_, client_, tier_, renewer_, run_sender_};
  AliasRecorder alias_recorder_{local_, client_, tier_.last_read()};
  AliasRestorer alias_restorer_{local_, client_};
  TokenRaiser token_raiser_{local_, client_};

  // Operators.
  AdminQueue admin_queue_{client_, local_.name()};
  SteeringHandler steering_{local_, client_, tier_, takeover_, validity_, run_sender_};
  NamespaceHandler namespaces_{local_, client_, tier_, renewer_};
  AliasHandler aliases_{local_, client_, tier_, renewer_, alias_recorder_, alias_restorer_};
  RecoveryHandler recovery_{local_, client_, tier_, membership_, renewer_, alias_restorer_};
  ActiveAlarms alarms_;

  // The loop itself.
  CommitMonitor commits_;
  BootTime wake_at_{};
  std::uint64_t domains_changed_at_ = 0;  // Domains::changed_at() at the last step.
  std::uint64_t watch_ = 0;               // Zero while no watch runs.
  bool logging_topology_ = false;
};

}  // namespace holdfast::region
