#include "service/server/revocation_reporter.h"

#include <utility>

namespace holdfast::server {

void RevocationReporter::Report(const std::vector<auth::TokenHash>& tokens) {
  std::vector<engine::Proposal> proposals;
  for (core::ChangeIdentity& change : core::RecordFileRevocations(tokens)) {
    proposals.push_back({++last_tag_, core::Command{{}, {}, std::move(change)}});
  }
  if (!proposals.empty()) {
    runner_.Submit(front_, std::move(proposals));
  }
}

}  // namespace holdfast::server
