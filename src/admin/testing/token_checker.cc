#include "admin/testing/token_checker.h"

#include "admin/plan/identity_copy.h"

namespace holdfast::admin {

void TokenChecker::OnOpened(std::uint64_t task, const ChangeIdentity& change,
                            const std::vector<std::string>& clusters) {
  std::set<std::string>& doomed = doomed_[task];
  if (change.call == IdentityCall::kRevokeToken) {
    doomed.insert(change.request.token_sha256);
  }
  for (const std::string& cluster : clusters) {
    const ModelLog* log = world_.FindNewestLog(cluster);
    if (log == nullptr || change.call != IdentityCall::kRemove) {
      continue;
    }
    IdentityList list = log->identities.List({.identities = true}).list;
    for (const client::IdentityInfo::Token& token : list[change.request.name].tokens) {
      if (!IsPlaceholder(token.sha256)) {
        doomed.insert(token.sha256);
      }
    }
  }
  std::erase_if(valid_, [&](const std::string& token) { return doomed.contains(token); });
}

void TokenChecker::OnFinished(const Task& task, BootTime began) {
  if (task.kind == Task::Kind::kSync) {
    std::erase_if(restored_, [&](const auto& entry) { return entry.second < began; });
  } else if (task.kind == Task::Kind::kAddRegion) {
    const ModelLog* log = world_.FindNewestLog(task.name);
    for (const std::string& token : revoked_) {
      world_.Require(log->identities.HasRevoked(token), "a new region refuses revoked tokens");
    }
  } else if (task.kind == Task::Kind::kIdentity) {
    const ChangeIdentity& change = task.identity;
    if (change.call == IdentityCall::kAdd || change.call == IdentityCall::kAddToken) {
      valid_.insert(change.request.token_sha256);
    }
    revoked_.merge(doomed_.at(task.number));
  }
}

void TokenChecker::Check(const std::vector<std::string>& clusters) {
  for (const std::string& cluster : clusters) {
    const ModelLog* log = world_.FindNewestLog(cluster);
    if (log == nullptr) {
      continue;
    }
    for (const std::string& token : valid_) {
      world_.Require(!log->identities.HasRevoked(token), "no token is revoked by mistake");
    }
    for (const std::string& token : restored_.contains(cluster) ? decltype(revoked_)() : revoked_) {
      world_.Require(!log->identities.Accepts(token), "no revoked token works");
    }
  }
}

}  // namespace holdfast::admin
