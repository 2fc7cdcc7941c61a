// Chooses the next request of the first CL.THROTTLE of a connection.
#include "service/front/resp/throttle_setup.h"

namespace holdfast::resp {

engine::Request ThrottleSetup::BuildRequest() const {
  if (step_ == Step::kTake) {
    return take_;
  }
  core::ChangeNamespace create;
  create.verb = core::NamespaceVerb::kCreate;
  create.name = take_.name_space;
  return core::Command{take_.principal, "", create};
}

bool ThrottleSetup::OnReply(const engine::Reply& reply) {
  const auto* error = std::get_if<Error>(&reply.answer);
  const Step finished = std::exchange(step_, Step::kTake);
  if (error == nullptr) {
    return finished == Step::kTake;
  }
  if (finished != Step::kTake) {
    return true;
  }
  if (error->code == ErrorCode::kNotFound && std::exchange(may_create_namespace_, false)) {
    step_ = Step::kCreateNamespace;
  }
  return step_ == Step::kTake;
}

}  // namespace holdfast::resp
