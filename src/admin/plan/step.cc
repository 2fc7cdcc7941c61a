#include "admin/plan/step.h"

#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/access.h"

namespace holdfast::admin {
namespace {

std::string JoinNames(const Machines& machines) {
  std::vector<std::string> names;
  for (const Machine& machine : machines) {
    names.push_back(machine.name);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string TokenIdIn(const std::string& hash) {
  return hash.substr(0, auth::kTokenIdDigits);
}

std::string DescribeRights(const client::IdentityRequest& request) {
  std::vector<std::string> parts;
  if (request.role.has_value()) {
    parts.push_back("role " + *request.role);
  }
  if (request.namespaces.has_value()) {
    parts.push_back(request.namespaces->empty()
                        ? "all namespaces"
                        : fmt::format("namespaces {}", fmt::join(*request.namespaces, ",")));
  }
  if (request.allow.has_value()) {
    parts.emplace_back(request.allow->empty() ? "all names" : "names");
    for (const client::CallerInfo::Right& right : *request.allow) {
      parts.back() += (right.may_lock ? " lock:" : " look:") + right.prefix;
    }
  }
  if (request.scripts.has_value()) {
    parts.emplace_back(*request.scripts ? "scripts" : "no scripts");
  }
  if (request.any_address.has_value()) {
    parts.emplace_back(*request.any_address ? "any address" : "own address");
  }
  if (!request.token_sha256.empty()) {
    parts.push_back("token " + TokenIdIn(request.token_sha256));
  }
  return parts.empty() ? "" : fmt::format(" ({})", fmt::join(parts, "; "));
}

struct Describer {
  std::string operator()(const Wait& step) const { return "wait until " + step.goal; }
  std::string operator()(const StoreRecord& step) const { return "record " + step.purpose; }
  std::string operator()(const GrantPermit& step) const {
    return "let " + step.machine.name + " found the cluster";
  }
  std::string operator()(const StoreMachines& step) const {
    return "change the list of machines to " + FormatMachines(step.machines);
  }
  std::string operator()(const RemoveMember& step) const {
    return "remove the member of " + step.machine.name + ", which then discards its data";
  }
  std::string operator()(const RenewCertificates& step) const {
    return "renew the certificates of " + step.machine.name;
  }
  std::string operator()(const InstallCredentials& step) const {
    const std::string& name = step.machine.name;
    switch (step.stage) {
      case CaStage::kTrustsNew:
        return "make " + name + " trust the new CA, and restart it";
      case CaStage::kHasNewKeys:
        return "give " + name + " new keys, and restart it";
      case CaStage::kRefusesOld:
        return "make " + name + " refuse the old CA, and restart it";
      case CaStage::kHasNewApiKeys:
        return "give " + name + " new keys for the API";
      case CaStage::kNone:
        break;
    }
    return "restart " + name + " with its new files";
  }
  std::string operator()(const ChangeIdentity& step) const {
    const client::IdentityRequest& request = step.request;
    switch (step.call) {
      case IdentityCall::kAdd:
        return (request.update ? "add or update the identity " : "add the identity ") +
               request.name + DescribeRights(request);
      case IdentityCall::kSet:
        return "change the identity " + request.name + DescribeRights(request);
      case IdentityCall::kRemove:
        return "remove the identity " + request.name;
      case IdentityCall::kImport:
        return "move the identity " + request.name + " into the log";
      case IdentityCall::kAddToken:
        return "give " + request.name + " a further token" + DescribeRights(request);
      case IdentityCall::kRevokeToken:
        break;
    }
    return fmt::format("revoke the token {} of {}", TokenIdIn(request.token_sha256), request.name);
  }
  std::string operator()(const RevokeTokens& step) const {
    const std::size_t others = step.hashes.size() - 1;
    return fmt::format("record as revoked the token {}{}", TokenIdIn(step.hashes.front()),
                       others == 0 ? "" : fmt::format(" and {} more", others));
  }
  std::string operator()(const RemoveFromTier& step) const {
    return "remove the region " + step.region + " from the global tier";
  }
  std::string operator()(const UpdateFolder& step) const {
    return "bring the folder up to date with the machines " + FormatMachines(step.machines);
  }
  std::string operator()(const RecordFounding& /*step*/) const {
    return "note in the folder that the cluster has run";
  }
  std::string operator()(const RetireRegion& /*step*/) const {
    return "move the region's folders to admin/removed";
  }
  std::string operator()(const WriteMachineFolders& step) const {
    return "write the folder of " + JoinNames(step.fresh);
  }
  std::string operator()(const WriteRegionFolders& step) const {
    return "write the region's profiles, and the folder of " + JoinNames(step.machines);
  }
  std::string operator()(const AskToInstall& step) const {
    return "ask you to install the folder of " + JoinNames(step.machines);
  }
  std::string operator()(const TrustAuthorities& step) const {
    return "make the folder trust the CAs of " + step.machine.name;
  }
  std::string operator()(const BeginAuthority& step) const {
    return "create the new " + step.name + " CA";
  }
  std::string operator()(const SwitchOwnCertificate& step) const {
    return "issue the administrator's certificate from the new " + step.name + " CA";
  }
  std::string operator()(const FinishAuthority& step) const {
    return "delete the old " + step.name + " CA from the folder";
  }
};

}  // namespace

std::string Step::Describe() const {
  return std::visit(Describer(), action);
}

bool MaySucceedLater(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome ||
         error.code == ErrorCode::kDeadlineExceeded || error.code == ErrorCode::kOverloaded;
}

void Plan::AnnounceAll() {
  for (Step& step : steps_) {
    step.notice = step.Identify();
  }
}

void Plan::AddOnce(Step step) {
  if (!WasTaken(step)) {
    Add(std::move(step));
  }
}

void Plan::AddWait(const ClusterFacts& cluster, Wait wait) {
  if (!wait.reason.empty()) {
    wait.reason = cluster.Qualify(wait.reason);
    Add({cluster.name, std::move(wait)});
  }
}

void Plan::AddRecord(const ClusterFacts& cluster, Record record, std::string purpose) {
  if (cluster.record.ok() && cluster.record->record != record) {
    Add({cluster.name, StoreRecord{std::move(record), std::move(purpose)}});
  }
}

}  // namespace holdfast::admin
