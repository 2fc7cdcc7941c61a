// Chooses the next request of the first CL.THROTTLE of a connection.
#include "service/front/resp/throttle_setup.h"

#include "common/base/log.h"

namespace holdfast::resp {

engine::Request ThrottleSetup::BuildRequest() const {
  if (step_ == Step::kTake) {
    return take_;
  }
  if (step_ == Step::kRaiseLevel) {
    return core::Command{take_.principal, "",
                         core::SetFeatureLevel{core::CentralMessages::kFirstLevel}};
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
    if (finished == Step::kRaiseLevel) {
      log::Warning(
          "CL.THROTTLE raised the feature level to {}; older releases can no longer open this data",
          core::CentralMessages::kFirstLevel);
    }
    return finished == Step::kTake;
  }
  if (finished != Step::kTake) {
    return true;
  }
  if (error->code == ErrorCode::kUnsupported && error->field == "level" &&
      std::exchange(may_raise_level_, false)) {
    step_ = Step::kRaiseLevel;
  } else if (error->code == ErrorCode::kNotFound && std::exchange(may_create_namespace_, false)) {
    step_ = Step::kCreateNamespace;
  }
  return step_ == Step::kTake;
}

}  // namespace holdfast::resp
