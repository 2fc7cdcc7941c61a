#include "tools/verify/recorder.h"

#include "common/base/id.h"

namespace holdfast::verify {
namespace {

void Hide(std::string& capability) {
  if (!capability.empty()) {
    capability = Fingerprint(capability);
  }
}

}  // namespace

void Recorder::Add(check::ClientOp op) {
  Hide(op.request_id);
  Hide(op.lease);
  Hide(op.session);
  const std::lock_guard lock(mutex_);
  operations_.push_back(std::move(op));
}

bool Recorder::Full() const {
  const std::lock_guard lock(mutex_);
  return operations_.size() >= limit_;
}

std::size_t Recorder::size() const {
  const std::lock_guard lock(mutex_);
  return operations_.size();
}

std::vector<check::ClientOp> Recorder::Take() {
  const std::lock_guard lock(mutex_);
  return std::move(operations_);
}

ProtectedResources::Decision ProtectedResources::Write(const std::string& resource,
                                                       std::optional<std::uint32_t> slot,
                                                       core::Token token) {
  const std::lock_guard lock(mutex_);
  State& state = states_[{resource, slot}];
  const bool accepted = token >= state.highest;
  state.highest = accepted ? token : state.highest;
  refused_ += accepted ? 0 : 1;
  return {accepted, ++state.decisions};
}

std::uint64_t ProtectedResources::refused() const {
  const std::lock_guard lock(mutex_);
  return refused_;
}

}  // namespace holdfast::verify
