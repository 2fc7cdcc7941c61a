// The actors, the faults and the phases of a simulation run.
#include "tools/orders_sim/simulation.h"

#include <algorithm>
#include <deque>

#include <fmt/core.h>

#include "common/base/id.h"
#include "dynamodb/values/codec.h"
#include "orders/core/order_service.h"
#include "orders/core/recovery.h"
#include "orders/core/replay.h"
#include "orders/core/retention.h"
#include "orders/core/seal_access.h"
#include "tools/orders_sim/destination_actors.h"
#include "tools/orders_sim/invariant_checker.h"
#include "tools/orders_sim/region.h"
#include "tools/orders_sim/shop_actors.h"
#include "tools/orders_sim/workload.h"

namespace holdfast::orders {
namespace {

constexpr Duration kFaultPhase = Seconds(60);
// Every delayed request and event has arrived after this time.
constexpr Duration kLongestDelay = Seconds(42);
constexpr Duration kRecoveryTimeout = Seconds(1800);
constexpr const char* kRandomCaller = "shop";

// One machine, with its own clock and a service that may crash.
struct Node {
  explicit Node(Environment& env) : clock(env) {}
  SkewedEnvironment clock;
  std::unique_ptr<OrderService> service;
};

Settings MakeSettings(VirtualEnvironment& env) {
  Settings settings;
  settings.retry_timeout = env.OneIn(2) ? Seconds(8) : Seconds(1);
  settings.give_up_after = Seconds(env.OneIn(2) ? 3600 : env.Between(12, 60));
  settings.poll_interval = Seconds(5);
  settings.default_shards = env.Between(1, 4);
  settings.changes_max = env.OneIn(2) ? 3 : kChangesMax;
  if (env.OneIn(3)) {
    settings.queued_items = {"item/1", "item/2"};
  }
  settings.single_commit = env.OneIn(3);
  if (env.OneIn(4)) {
    settings.retain_operations = settings.retain_events = settings.retain_audit = Seconds(15);
  }
  settings.seal.compress = !settings.single_commit;
  return settings;
}

// A mirror can have a sale without the receipt of its units. The checker makes sure that no
// operation of a home causes this.
bool IsAcceptable(const ConsistencyReport& report) {
  return std::all_of(report.problems.begin(), report.problems.end(),
                     [](const auto& problem) { return problem.type == "oversold"; });
}

// The simulation also plays the event sink and the election. The election is as bad as possible:
// any service may lead at any time, and locks exclude no one.
class Simulation final : public Sink, public Peers {
 public:
  explicit Simulation(std::uint64_t seed);
  SimulationResult Run();

  Task<Delivery> Deliver(const OutgoingEvent& outgoing) override;
  bool IsLeader() override { return env_.OneIn(nodes_.size()); }
  Task<std::shared_ptr<void>> Lock(const std::string& /*item*/) override {
    co_await env_.Pause(env_.RandomDuration(Millis(20)));
    co_return nullptr;
  }

 private:
  OrderService& AnyService() { return *nodes_[env_.Random() % nodes_.size()].service; }
  Faults RandomFaults();
  void WatchHome();
  void StartMirror();
  void Stop(Node& node);
  void Restart(Node& node);
  Task<> RunCaller(Duration begin, bool repeats);
  Task<SubmitResult> Call(const KeyedRequest& keyed);
  Task<> Serve(OrderService& service, const KeyedRequest& keyed,
               std::shared_ptr<Promise<SubmitResult>> response);
  Task<> RunOperator(OrderService& service, Key open);
  Task<> CheckConsistency(OrderService& service);
  Task<> DeliverToMirror(std::shared_ptr<Event> event, std::shared_ptr<Promise<bool>> applied);
  Task<> Administer(OrderService& service);
  void InjectFault();
  void RunWithFaults(Duration length);
  void EndFaults();
  void RunWithFaultsAndLosses();
  void ReplaceHome(bool promote);
  void RollForward(OrderService& service);
  void AwaitNewReservations();
  void AwaitEnd();
  void CheckLists(OrderService& service);
  void RunWithoutFaults();
  void AddHistoryToResult();
  void RestoreAndRepair();

  VirtualEnvironment env_;
  Settings settings_ = MakeSettings(env_);
  // A lost region is kept, because requests may still be on their way to it.
  std::deque<Region> regions_;
  Region* home_ = &regions_.emplace_back(env_, !settings_.single_commit, settings_.seal);
  Region* mirror_region_ = nullptr;
  InvariantChecker checker_{home_->store};
  Workload workload_{env_};
  const bool has_shop_ = env_.OneIn(2);
  ShopChecker shop_facts_{home_->store, checker_};
  ShopActors shop_{env_, shop_facts_, [this](const KeyedRequest& keyed) { return Call(keyed); }};
  MemoryStore::Contents backup_ = home_->store.Dump();
  bool mirror_is_ahead_ = false;  // It may have entries that the home has lost.
  bool mirror_is_new_ = false;    // It was added later, and must be filled.
  std::string history_bytes_;
  std::set<std::string> ended_;  // The operations that the statistics have counted.
  bool injecting_faults_ = true;
  std::deque<KeyedRequest> requests_;
  SimulationResult result_;
  DestinationActors destinations_{env_, *this, home_->store, checker_, result_.counts};
  std::unique_ptr<OrderService> mirror_service_;
  std::deque<Node> nodes_;
  TaskGroup callers_;
};

Simulation::Simulation(std::uint64_t seed) : env_(seed) {
  WatchHome();
  StartMirror();
  for (std::int64_t count = env_.Between(1, 3); count > 0; --count) {
    Restart(nodes_.emplace_back(env_));
  }
}

void Simulation::WatchHome() {
  home_->store.Watch([this](const std::vector<Key>& keys) {
    checker_.OnWrite(keys);
    destinations_.OnWrite(keys);
    shop_facts_.OnWrite(keys);
  });
}

void Simulation::StartMirror() {
  const Settings settings{.role = Role::kMirror, .seal = {.role = Role::kMirror}};
  mirror_region_ = &regions_.emplace_back(env_, env_.OneIn(2), settings.seal);
  mirror_service_ = std::make_unique<OrderService>(settings, mirror_region_->network, env_);
}

void Simulation::Stop(Node& node) {
  if (node.service != nullptr) {
    const Metrics& metrics = node.service->metrics();
    result_.counts["replays by token"] += metrics.token_replays;
    result_.counts["replays by guard"] += metrics.guard_replays;
    result_.counts["replays by record"] += metrics.record_replays;
    for (const auto& [decision, count] : metrics.decisions) {
      result_.counts["decided " + decision] += count;
    }
    checker_.Expect(metrics.token_mismatches == 0, "a token has the same bytes", "a mismatch");
  }
  node.service = nullptr;
}

void Simulation::Restart(Node& node) {
  Stop(node);
  settings_.seal = ParseSeal(home_->store.Peek(SealKey()));
  node.service = std::make_unique<OrderService>(settings_, home_->network, node.clock, this);
  OrderService& service = *node.service;
  service.Spawn(service.operations().StartChain());
  service.Spawn(RefreshSealForever(service.store()));
  service.Spawn(ApplyRetentionForever(service.store(), service.settings(), service.schedule()));
  service.Spawn(service.reconciler().RunForever(service.schedule()));
  service.Spawn(service.relay().RunForever(destinations_.Configure()));
}

Faults Simulation::RandomFaults() {
  Faults faults{.late_by = Seconds(env_.OneIn(2) ? 1 : 40)};
  for (double* chance : {&faults.drop, &faults.drop_after, &faults.late, &faults.twice,
                         &faults.conflict, &faults.throttle, &faults.in_progress}) {
    *chance =
        env_.OneIn(2) ? 0 : static_cast<double>(env_.Between(1, env_.OneIn(8) ? 100 : 20)) / 100;
  }
  faults.reject = env_.OneIn(10) ? 0.1 : 0;
  return faults;
}

// One caller. It retries with the same key at any service, even while the first attempt is still
// running, or it gives up.
// With `repeats`, it sends an earlier request again, as a caller does after an outage.
Task<> Simulation::RunCaller(Duration begin, bool repeats) {
  co_await env_.Pause(begin);
  if (!repeats || requests_.empty()) {
    // This text and the other ones that reach the tables are part of the recorded traces.
    const std::string key = fmt::format("request {}", requests_.size());
    requests_.push_back({kRandomCaller, key, workload_.MakeRequest()});
    requests_.back().request.note = key;
  }
  const KeyedRequest& keyed =
      repeats ? requests_[env_.Random() % requests_.size()] : requests_.back();
  for (std::int64_t tries = env_.Between(1, 5); tries > 0 && nodes_[0].service != nullptr;
       --tries) {
    const SubmitResult result = co_await Call(keyed);
    tries = result.code == SubmitResult::Code::kEnded && !env_.OneIn(5) ? 0 : tries;
    co_await env_.Pause(env_.RandomDuration(Seconds(6)));
  }
  co_return Done();
}

// Sends a request to any service. The outcome is unknown if no response comes in time.
Task<SubmitResult> Simulation::Call(const KeyedRequest& keyed) {
  const auto response = std::make_shared<Promise<SubmitResult>>();
  env_.After(env_.RandomDuration(Seconds(12)), [response] { response->Keep(); });
  if (nodes_[0].service != nullptr) {
    OrderService& service = AnyService();
    service.Spawn(Serve(service, keyed, response));
  }
  return response->Wait();
}

Task<> Simulation::Serve(OrderService& service, const KeyedRequest& keyed,
                         std::shared_ptr<Promise<SubmitResult>> response) {
  checker_.OnRequest(keyed);
  const SubmitResult result = co_await service.operations().Submit(keyed);
  checker_.OnResponse(keyed, result);
  const Result<LedgerEntry> entry = FromJson<LedgerEntry>(result.operation.entry);
  if (entry.ok() && entry->order.has_value() && keyed.principal == kRandomCaller) {
    workload_.Remember(*entry->order);
  }
  response->Keep(result);
  co_return Done();
}

// An operator who resolves an operation or resends events at random.
Task<> Simulation::RunOperator(OrderService& service, Key open) {
  const Decision decision{env_.OneIn(2) ? Action::kFail : Action::kResume, std::move(open.id),
                          "a whim"};
  // Resuming a pending expiry would be the operator's consent to it, so that waits too.
  const Record record = home_->store.Peek({open.table, decision.id});
  const bool is_expiry = GetText(record, "kind") == NameOf(Kind::kExpire);
  if (open.table == Table::kOperations && !(is_expiry && service.store().seal().expiry_paused)) {
    if (decision.action == Action::kResume) {
      checker_.OnResume(decision.id);
    }
    const Result<Operation> resolved = co_await service.reconciler().Resolve(decision, "sim");
    if (resolved.ok()) {
      checker_.OnResponse({}, {SubmitResult::Code::kAccepted, *resolved});
    }
  } else if (open.table == Table::kEvents) {
    const std::string order = SplitKey(decision.id).first;
    const Result<std::int64_t> resent =
        co_await ResendEvents(service.store(), service.audit(), order, "sim", decision.why);
    result_.counts["events resent"] += resent.ok() ? *resent : 0;
  }
  co_return Done();
}

// An operator who resumes expiry, or sends all events again.
Task<> Simulation::Administer(OrderService& service) {
  StoreClient& store = service.store();
  if (store.seal().expiry_paused) {
    const SealDecision resume{SealDecision::Action::kResumeExpiry, "operator sim", "a whim"};
    [[maybe_unused]] const Status resumed =
        co_await CarryOutSealDecision(store, service.audit(), resume);
  } else {
    ListQuery query{.limit = 40};
    do {
      const Result<ReplayedPage> page = co_await ReplayEvents(store, query);
      result_.counts["events replayed"] += page.ok() ? page->events : 0;
      query.after = page.ok() ? page->next : "";
    } while (!query.after.empty());
  }
  co_return Done();
}

Task<> Simulation::CheckConsistency(OrderService& service) {
  // A check that begins under faults can still get one of them after injection has stopped.
  const bool may_fail = injecting_faults_;
  const bool whole = !injecting_faults_ || env_.OneIn(2);
  const Task<Result<ConsistencyReport>> check =
      whole ? service.checker().Check() : service.checker().CheckStock();
  const Result<ConsistencyReport> report = co_await check;
  checker_.Expect(report.ok() ? IsAcceptable(*report) : may_fail, "the consistency check passes",
                  report.ok() ? ToJson(*report) : report.error().message);
  co_return Done();
}

Task<Delivery> Simulation::Deliver(const OutgoingEvent& outgoing) {
  const Event event = *FromJson<Event>(outgoing.text);
  checker_.OnEventSent(event);
  shop_facts_.OnEvent(event);
  if (injecting_faults_ && env_.OneIn(5)) {
    co_return Delivery{env_.OneIn(6) ? Delivery::Code::kRefused : Delivery::Code::kFailed,
                       "a whim"};
  }
  const auto applied = std::make_shared<Promise<bool>>();
  env_.After(Seconds(3), [applied] { applied->Keep(false); });
  mirror_service_->Spawn(DeliverToMirror(std::make_shared<Event>(event), applied));
  const bool acknowledged = co_await applied->Wait();
  if (acknowledged) {
    checker_.OnEventAcknowledged(event);
  }
  co_return Delivery{acknowledged ? Delivery::Code::kAcknowledged : Delivery::Code::kFailed,
                     "silence"};
}

Task<> Simulation::DeliverToMirror(std::shared_ptr<Event> event,
                                   std::shared_ptr<Promise<bool>> applied) {
  const Duration delay = injecting_faults_ && env_.OneIn(10) ? Seconds(30) : Millis(150);
  co_await env_.Pause(env_.RandomDuration(delay));
  const Result<ApplyResult> result = co_await mirror_service_->mirror().Apply(*event);
  applied->Keep(result.ok() && *result != ApplyResult::kTooEarly);
  co_return Done();
}

void Simulation::InjectFault() {
  Node& node = nodes_[env_.Random() % nodes_.size()];
  Region& region = env_.OneIn(4) ? *mirror_region_ : *home_;
  const std::vector<Key> open = checker_.FindUnfinished();
  const std::int64_t what = env_.Between(0, 11);
  if (what < 4) {
    region.faulty.Set(RandomFaults());
    region.network.SetLatency(Millis(env_.OneIn(2) ? 10 : 150));
  } else if (what == 4) {
    ++result_.counts["crashes"];
    Restart(node);
  } else if (what == 5) {
    node.clock.Jump(env_.Now() - node.clock.Now() + Seconds(env_.Between(-20, 20)));
  } else if (what == 6) {
    region.store.ForgetTokens();
  } else if (what == 7 && env_.OneIn(3)) {
    node.service->Spawn(CheckConsistency(*node.service));
  } else if (what == 8 && env_.OneIn(4)) {
    node.service->Spawn(Administer(*node.service));
  } else if (what == 9 && env_.OneIn(2) && settings_.seal.epoch == 0) {
    backup_ = home_->store.Dump();
  } else if (what == 11) {
    node.service->Spawn(destinations_.Administer(*node.service));
  } else if (!open.empty()) {
    node.service->Spawn(RunOperator(*node.service, open[env_.Random() % open.size()]));
  }
}

void Simulation::RunWithFaults(Duration length) {
  injecting_faults_ = true;
  const Duration arrival_window = env_.OneIn(2) ? length : length / 6;
  const bool after_outage = !requests_.empty();
  for (std::int64_t callers = env_.Between(20, 70) * length / kFaultPhase; callers > 0; --callers) {
    const bool repeats = after_outage && env_.OneIn(3);
    callers_.Add(RunCaller(env_.RandomDuration(arrival_window), repeats));
  }
  if (has_shop_) {
    shop_.Open(length, callers_);
  }
  for (const BootTime end = env_.MonotonicNow() + length; env_.MonotonicNow() < end;) {
    env_.Advance(env_.RandomDuration(Seconds(3)));
    InjectFault();
  }
}

void Simulation::EndFaults() {
  for (Region* region : {home_, mirror_region_}) {
    region->faulty.Set({});
    region->network.SetLatency(Millis(5));
  }
  injecting_faults_ = false;
  env_.Advance(kLongestDelay);
}

// A second loss of the home goes back to the same backup, or promotes the mirror.
void Simulation::RunWithFaultsAndLosses() {
  RunWithFaults(kFaultPhase);
  for (std::int64_t losses = env_.Between(-1, 2); losses > 0 && checker_.violation().empty();
       --losses) {
    const bool promote = losses == 1 && env_.OneIn(2);
    ReplaceHome(promote);
    RunWithFaults(kFaultPhase / 2);
  }
}

void Simulation::ReplaceHome(bool promote) {
  for (Node& node : nodes_) {
    Stop(node);
  }
  home_->store.Watch(nullptr);
  AddHistoryToResult();
  checker_.ExpectNoUnrequestedEffect();
  const bool rolls_forward = !promote && env_.OneIn(2);
  if (promote || rolls_forward) {
    EndFaults();
  }
  if (promote) {
    result_.counts["entries undone"] += mirror_service_->metrics().events["undone"];
    home_ = mirror_region_;
    StartMirror();
  } else {
    home_ = &regions_.emplace_back(env_, !settings_.single_commit, Seal());
    for (const auto& [key, record] : backup_) {
      home_->store.Poke(key, record);
    }
  }
  const RecoveryOptions options{ParseSeal(home_->store.Peek(SealKey())), true, promote, true};
  OrderService service({.seal = options.seal}, home_->store, env_);
  if (rolls_forward) {
    RollForward(service);
  }
  const Result<ConsistencyReport> report =
      env_.Run(Recover(service.store(), service.checker(), options));
  checker_.Expect(report.ok() && IsAcceptable(*report) && report->repaired == 0,
                  "a whole backup needs no repair",
                  report.ok() ? ToJson(*report) : report.error().message);
  ++result_.counts[promote         ? "promotions"
                   : rolls_forward ? "restores, rolled forward"
                                   : "restores"];
  result_.counts["operations restored"] += report.ok() ? report->restored : 0;
  mirror_is_new_ = promote;
  mirror_is_ahead_ = !promote && !rolls_forward;
  checker_.MoveTo(home_->store);
  destinations_.MoveTo(home_->store);
  shop_facts_.MoveTo(home_->store);
  WatchHome();
  for (Node& node : nodes_) {
    Restart(node);
  }
}

void Simulation::RollForward(OrderService& service) {
  const Status begun =
      env_.Run(BeginRollForward(service.store(), service.checker(), service.settings().seal));
  checker_.Expect(begun.ok(), "a restored store takes its mirror's events", "it cannot begin");
  std::multimap<std::int64_t, LedgerEntry> by_seq;
  for (const auto& [key, record] : mirror_region_->store.Dump()) {
    if (key.table == Table::kLedger) {
      by_seq.emplace(ParseEntry(record)->seq(), *ParseEntry(record));
    }
  }
  for (const auto& [seq, entry] : by_seq) {
    const Event event = MakeEvent(entry, "mirror");
    const Result<ApplyResult> applied = env_.Run(service.mirror().Apply(event));
    checker_.Expect(applied.ok() && *applied <= ApplyResult::kDuplicate,
                    "a restored store takes its mirror's events", event.id);
  }
}

void Simulation::AwaitNewReservations() {
  const BootTime end = env_.MonotonicNow() + kRecoveryTimeout;
  while (checker_.HoldsNewReservation() && env_.MonotonicNow() < end) {
    env_.Advance(Seconds(5));
  }
  checker_.Expect(!checker_.HoldsNewReservation(), "a new reservation expires during the pause",
                  "one is still held");
}

void Simulation::AwaitEnd() {
  std::vector<Key> open;
  const BootTime end = env_.MonotonicNow() + kRecoveryTimeout;
  do {
    for (const Key& key : open) {
      // Refused events and restored operations wait for an operator.
      if (key.table == Table::kEvents || GetText(home_->store.Peek(key), kLane) == kRestoredLane) {
        env_.Run(RunOperator(AnyService(), key));
      }
    }
    env_.Advance(Seconds(5));
    open = checker_.FindUnfinished();
    destinations_.AddUndelivered(open);
  } while ((!open.empty() || callers_.running() > 0) && env_.MonotonicNow() < end);
  checker_.Expect(open.empty(), destinations_.GetProgressRule(),
                  open.empty() ? "" : open.front().id);
}

// Compares a list by time or by item with the entries that the checker has seen.
void Simulation::CheckLists(OrderService& service) {
  ListQuery query{.item = env_.OneIn(2) ? "" : workload_.AnyItem(),
                  .backward = env_.OneIn(2),
                  .limit = static_cast<std::size_t>(env_.Between(5, 40))};
  std::map<std::string, std::string> by_position;
  for (const auto& [operation, entry] : checker_.entries()) {
    const auto of_item = [&](const StockChange& change) { return change.item == query.item; };
    if (query.item.empty() || std::any_of(entry.changes.begin(), entry.changes.end(), of_item)) {
      by_position[PositionOf(entry.at, operation)] = operation;
    }
  }
  std::string expected;
  for (const auto& [position, operation] : by_position) {
    expected.insert(query.backward ? 0 : expected.size(), operation);
  }
  std::string listed;
  for (bool more = true; more;) {
    const ListPage page = *env_.Run(ListLedger(service.store(), Cause::kLookup, query));
    for (const ListedEntry& entry : page.entries) {
      listed += entry.operation;
    }
    query.after = page.last;
    more = page.more;
  }
  checker_.Expect(listed == expected, "a list has each entry once, in order", query.item);
}

void Simulation::RunWithoutFaults() {
  EndFaults();
  for (Node& node : nodes_) {
    Restart(node);
  }
  OrderService& service = AnyService();
  if (service.store().seal().expiry_paused) {
    AwaitNewReservations();
  }
  while (service.store().seal().expiry_paused) {
    env_.Run(Administer(service));
  }
  env_.Advance(2 * Seal::kRefreshEvery);
  if (mirror_is_new_) {
    env_.Run(Administer(service));
  }
  env_.Run(destinations_.EndFaults(service));
  AwaitEnd();
  if (destinations_.EndOutage()) {
    AwaitEnd();
  }
  checker_.ExpectNoUnrequestedEffect();
  const char* rule = "the other region gets all events and adds up";
  mirror_is_ahead_ ? checker_.ExpectEntries(mirror_region_->store, rule)
                   : checker_.ExpectCopy(mirror_region_->store, rule);
  env_.Run(CheckConsistency(*mirror_service_));
  CheckLists(service);
  result_.counts["entries undone"] += mirror_service_->metrics().events["undone"];
  for (Node& node : nodes_) {
    Stop(node);
  }
  env_.Advance(Seconds(1));
}

// Simulates a restore from backups of single tables. Each record goes back to its own point in
// time, except in the ledger, which keeps all entries.
void Simulation::RestoreAndRepair() {
  home_->store.Watch(nullptr);
  const auto& history = checker_.history();
  std::map<std::pair<Table, std::string>, Record> restored;
  for (std::size_t at = 0; at < history.size(); ++at) {
    const auto& [key, record] = history[at];
    Record& kept = restored[{key.table, key.id}];
    kept = key.table == Table::kLedger || at < history.size() / 2 || env_.OneIn(2) ? record : kept;
  }
  for (const auto& [key, record] : restored) {
    home_->store.Poke({key.first, key.second}, record);
  }
  settings_.seal = ParseSeal(home_->store.Peek(SealKey()));
  OrderService service(settings_, home_->store, env_);
  const Result<ConsistencyReport> report = env_.Run(service.checker().Repair());
  checker_.Expect(report.ok() && IsAcceptable(*report), "a restore is completed",
                  report.ok() ? ToJson(*report) : report.error().message);
  checker_.ExpectCopy(home_->store, "a restore is completed");
  result_.counts["records repaired"] += report.ok() ? report->repaired : 0;
}

void Simulation::AddHistoryToResult() {
  for (const auto& [key, record] : checker_.history()) {
    // Compressed bytes depend on the version of zlib.
    Record plain = record;
    SetUnlessEmpty(plain, kEntry, GetEntryText(record));
    history_bytes_ += values::Encode(plain);
    if (key.table == Table::kOperations && GetText(record, "state") != "PENDING" &&
        ended_.insert(GetText(record, "id")).second) {
      ++result_.counts[GetText(record, "state") + " " + GetText(record, "kind")];
      ++result_.counts["operations"];
    }
  }
}

SimulationResult Simulation::Run() {
  for (const auto phase : {&Simulation::RunWithFaultsAndLosses, &Simulation::RunWithoutFaults,
                           &Simulation::RestoreAndRepair}) {
    if (checker_.violation().empty()) {
      (this->*phase)();
    }
  }
  AddHistoryToResult();
  result_.counts["parcels shipped"] = shop_facts_.parcels();
  result_.digest = ToHex(Hash128(history_bytes_));
  result_.violation = checker_.violation();
  return result_;
}

}  // namespace

SimulationResult RunSimulation(std::uint64_t seed) {
  return Simulation(seed).Run();
}

}  // namespace holdfast::orders
