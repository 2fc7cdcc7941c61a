// Records in the log which tokens were deleted from this node's token files. Otherwise only the
// data directories would remember them, and a restore with an old folder would let them work again.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/access.h"
#include "service/core/identities/messages.h"
#include "service/engine/runner.h"

namespace holdfast::server {

class RevocationReporter final : public engine::Front {
 public:
  // `runner` must outlive the object.
  explicit RevocationReporter(engine::Runner& runner)
      : runner_(runner), front_(runner.Attach(*this)) {}
  ~RevocationReporter() override { runner_.Detach(front_); }
  RevocationReporter(const RevocationReporter&) = delete;
  RevocationReporter& operator=(const RevocationReporter&) = delete;

  // Does not wait. The caller repeats it with the tokens that the log still lacks.
  void Report(const std::vector<auth::TokenHash>& tokens);

 private:
  void OnReplies(std::vector<engine::Reply>&& /*replies*/) override {}

  engine::Runner& runner_;
  const engine::FrontId front_;
  std::uint64_t last_tag_ = 0;
};

}  // namespace holdfast::server
