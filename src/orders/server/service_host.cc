// The checks of the store that come before any work: its tables, its role, and whether it is a
// copy.
#include "orders/server/service_host.h"

#include <algorithm>
#include <array>

#include <fmt/core.h>
#include <unistd.h>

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
  if (purpose != Purpose::kInspect && !host->folder_.empty()) {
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
  HF_ASSIGN_OR_RETURN(backend_, OpenBackend(loop_, config, purpose == Purpose::kServe));
  tables_.emplace(backend_->transport(), loop_, config.tables);
  const bool embedded = config.store == "embedded";
  Result<Tables::Inspection> found = loop_.Run(tables_->Inspect());
  // A store of format 1 is left as it is, so that release 98848d7 can be put back.
  if (purpose == Purpose::kServe && embedded && (!found.ok() || !found->sealed)) {
    HF_RETURN_IF_ERROR(loop_.Run(tables_->Create()));
    found = loop_.Run(tables_->Inspect());
  }
  HF_RETURN_IF_ERROR(found);
  found_ = std::move(*found);
  Seal& seal = found_.seal;
  if (!found_.sealed) {
    seal.compress = !embedded && seal.format > 1;
  }
  if (purpose != Purpose::kInspect) {
    const auto role =
        purpose == Purpose::kMaintain ? std::nullopt : std::optional(config.service.role);
    HF_ASSIGN_OR_RETURN(seal, loop_.Run(tables_->Claim(found_, role)));
  }
  folder_ = embedded ? config.data_dir : "";
  copied_ = embedded && !seal.folder.empty() && !HasMarker(folder_, seal.folder);
  config.service.role = seal.role.value_or(config.service.role);
  config.service.seal = seal;
  if (purpose == Purpose::kInspect) {
    config.service.seal.role = config.service.role;
  }
  config.service.single_commit = embedded;
  return {};
}

// Gives the data directory a new marker. A copy of a directory holds whole transactions, so its new
// epoch needs no repair.
Status ServiceHost::MarkFolder() {
  StoreClient& store = service_->store();
  Seal seal = store.seal();
  seal.format_allowed = Seal::kFormatMax;  // No other process can share a data directory.
  if (copied_ && seal.role == Role::kHome) {
    // This comes before the new marker, so that a start which is interrupted does it again.
    if (const Result<std::int64_t> listed = loop_.Run(MarkRestoredOperations(store));
        !listed.ok()) {
      return listed.error();
    }
    if (!found_.has_lists) {
      if (const auto created = loop_.Run(tables_->Create()); !created.ok()) {
        return created.error();
      }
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
  return seal.format > 1 ? loop_.Run(Upgrade(store, Duration(0))) : Status();
}

Result<Seal> ServiceHost::PrepareRecovery(bool lost_history, bool promote) {
  Seal seal = service_->store().seal();
  seal.tables = found_.ids;
  // An epoch needs format 2. So do records whose seal is lost, because they may have either format.
  if (lost_history && (seal.role == Role::kHome || promote || !found_.sealed)) {
    seal.format = std::max(seal.format, Seal::kFormat);
    seal.compress = folder_.empty();
  }
  if (!found_.has_lists && seal.format > 1) {
    if (const auto created = loop_.Run(tables_->Create()); !created.ok()) {
      return created.error();
    }
  }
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
