// The checks of the store that come before any work: its tables, its role, and whether it is a
// copy.
#include "orders/server/service_host.h"

#include <algorithm>
#include <array>

#include <fmt/core.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "orders/core/destinations.h"
#include "orders/core/recovery.h"
#include "orders/core/seal_access.h"
#include "orders/server/destination_config.h"
#include "orders/server/folder_marker.h"
#include "orders/server/holdfast_peers.h"

namespace holdfast::orders {
namespace {

constexpr Duration kDrainTimeout = Seconds(2);

std::string GetProcessName() {
  std::array<char, 65> name{};
  gethostname(name.data(), name.size() - 1);
  return fmt::format("{}/{}", name.data(), getpid());
}

}  // namespace

Result<std::unique_ptr<ServiceHost>> ServiceHost::Open(Config config, Purpose purpose) {
  auto host = std::make_unique<ServiceHost>();
  config.service.name = GetProcessName();
  HF_RETURN_IF_ERROR(host->OpenTables(config, purpose));
  Store* store = &host->backend_->store();
  if (purpose == Purpose::kServe && config.faults.has_value()) {
    log::Warning("--faults injects store faults");
    store = &host->faulty_.emplace(*store, host->loop_, Faults());
  }
  if (purpose == Purpose::kServe && config.service.role == Role::kHome &&
      !config.holdfast.address.empty()) {
    HF_ASSIGN_OR_RETURN(host->peers_, JoinPeers(host->loop_, config));
  }
  host->service_.emplace(config.service, *store, host->loop_, host->peers_.get());
  host->service_->SetBackUp(host->backend_->back_up());
  if (purpose <= Purpose::kChange || (purpose == Purpose::kMaintain && host->copied_)) {
    HF_RETURN_IF_ERROR(host->UpgradeStore());
  }
  if (purpose <= Purpose::kMaintain && !host->folder_.empty()) {
    HF_RETURN_IF_ERROR(host->MarkFolder());
  }
  if (purpose == Purpose::kServe && config.service.role == Role::kHome) {
    RetryContext retry(host->service_->store());
    HF_ASSIGN_OR_RETURN(const Destinations stored, host->loop_.Run(ReadDestinations(retry)));
    HF_RETURN_IF_ERROR(CheckNotRenamed(config.destinations, stored.registered));
  }
  if (purpose <= Purpose::kChange && config.service.role == Role::kHome) {
    host->loop_.Run(host->service_->operations().StartChain());
  }
  if (host->faulty_.has_value()) {
    host->faulty_->Set(*config.faults);  // They begin only now, so that the start succeeds.
  }
  return host;
}

Status ServiceHost::OpenTables(Config& config, Purpose purpose) {
  HF_ASSIGN_OR_RETURN(
      backend_,
      OpenBackend(loop_, config, purpose == Purpose::kServe || purpose == Purpose::kSetUp));
  tables_.emplace(backend_->transport(), loop_, config.tables);
  if (purpose == Purpose::kSetUp) {
    HF_ASSIGN_OR_RETURN(created_tables_, loop_.Run(tables_->Create()));
  }
  const bool embedded = config.store == "embedded";
  Result<Tables::Inspection> found = loop_.Run(tables_->Inspect());
  if (purpose == Purpose::kServe && embedded && (!found.ok() || !found->sealed)) {
    HF_RETURN_IF_ERROR(loop_.Run(tables_->Create()));
    found = loop_.Run(tables_->Inspect());
  }
  HF_RETURN_IF_ERROR(found);
  found_ = std::move(*found);
  Seal& seal = found_.seal;
  if (!found_.sealed) {
    seal.compress = !embedded;
  }
  if (purpose <= Purpose::kMaintain) {
    const auto role =
        purpose == Purpose::kMaintain ? std::nullopt : std::optional(config.service.role);
    HF_ASSIGN_OR_RETURN(seal, loop_.Run(tables_->Claim(found_, role)));
  }
  if (!embedded && purpose <= Purpose::kChange && !seal.indexed) {
    // The lists need rights that a service lacks, and a scan that can take hours.
    return InvalidArgument(
        "tables", "upgraded tables",
        "these tables have format 1, or their upgrade has not finished: run `holdfast-orders "
        "setup` with the same store options first; running instances of 0.4.0 keep serving "
        "meanwhile");
  }
  if (!embedded && purpose == Purpose::kServe) {
    HF_RETURN_IF_ERROR(loop_.Run(tables_->CheckBatchReads()));
  }
  folder_ = embedded ? config.data_dir : "";
  copied_ = embedded && IsCopy(folder_, seal.folder);
  config.service.role = seal.role.value_or(config.service.role);
  config.service.seal = seal;
  if (purpose == Purpose::kInspect) {
    config.service.seal.role = config.service.role;
  }
  config.service.single_commit = embedded;
  return {};
}

Status ServiceHost::CreateListTables() {
  if (!found_.has_lists) {
    if (const auto created = loop_.Run(tables_->Create()); !created.ok()) {
      return created.error();
    }
    found_.has_lists = true;
  }
  return {};
}

Status ServiceHost::UpgradeStore() {
  HF_RETURN_IF_ERROR(CreateListTables());
  return loop_.Run(Upgrade(service_->store(), folder_.empty()));
}

Status ServiceHost::FinishSetUp(std::optional<std::int64_t> lanes) {
  // Empty tables get no seal unless they need one, because it could hide a restore into them.
  if (!lanes.has_value()) {
    return found_.restored ? Status() : UpgradeStore();
  }
  StoreClient& store = service_->store();
  HF_ASSIGN_OR_RETURN(Seal seal, loop_.Run(tables_->Claim(found_, std::nullopt)));
  if (*lanes < seal.lanes) {
    return InvalidArgument(
        "lanes", fmt::format("{} .. {}", seal.lanes, Seal::kLanesMax),
        fmt::format("the store has {} lanes, and their number only grows", seal.lanes));
  }
  store.SetSeal(seal);
  HF_RETURN_IF_ERROR(UpgradeStore());
  seal = store.seal();
  seal.lanes = std::max(seal.lanes, *lanes);
  return loop_.Run(ChangeSeal(store, seal));
}

// Gives the data directory a new marker. A copy of a directory holds whole transactions, so its new
// epoch needs no repair.
Status ServiceHost::MarkFolder() {
  StoreClient& store = service_->store();
  Seal seal = store.seal();
  if (copied_ && seal.role == Role::kHome) {
    // This comes before the new marker, so that a start which is interrupted does it again.
    if (const Result<std::int64_t> listed = loop_.Run(MarkRestoredOperations(store));
        !listed.ok()) {
      return listed.error();
    }
    seal = BeginEpoch(seal, loop_.NowMillis(), 0);
    log::Warning("this data directory is a copy, so a new restore epoch begins epoch={}",
                 seal.epoch);
  }
  const Result<std::string> marker = CreateMarker(folder_, loop_.Random());
  if (!marker.ok()) {
    return marker.error();
  }
  seal.folder = *marker;
  Status status = loop_.Run(ChangeSeal(store, seal));
  if (!status.ok()) {
    return status;
  }
  RemoveOtherMarkers(folder_, *marker);
  copied_ = false;
  return {};
}

Result<Seal> ServiceHost::PrepareRecovery() {
  HF_RETURN_IF_ERROR(CreateListTables());
  Seal seal = service_->store().seal();
  seal.tables = found_.ids;
  seal.compress = folder_.empty();
  if (!folder_.empty()) {
    const Result<std::string> marker = CreateMarker(folder_, loop_.Random());
    if (!marker.ok()) {
      return marker.error();
    }
    seal.folder = *marker;
  }
  return seal;
}

void ServiceHost::FinishRecovery() {
  if (!folder_.empty()) {
    RemoveOtherMarkers(folder_, service_->store().seal().folder);
  }
}

void ServiceHost::Drain() {
  const BootTime end = loop_.MonotonicNow() + kDrainTimeout;
  while (service_->HasRunningTasks() && loop_.MonotonicNow() < end) {
    loop_.Run(loop_.Pause(Millis(1)));
  }
}

}  // namespace holdfast::orders
