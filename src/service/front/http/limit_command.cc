// Converts a rate limit request to a command of the core, and its outcome to a decision.
#include "service/front/http/limit_command.h"

#include "service/api/fields.h"

namespace holdfast::http {

Result<engine::Request> MakeTakeCommand(const LimitRequest& request, const std::string& principal) {
  return api::FieldReader().Finish(core::Command{
      principal, request.name_space, core::TakeTokens{{limits::ToTakeLine(request.price)}}});
}

Result<limits::Decision> ReadTakeReply(const LimitRequest& request, engine::Reply& reply) {
  const auto taken = api::OutcomeOf<core::TokensTaken>(reply, request.name_space, "Take");
  if (!taken.ok()) {
    return taken.error();
  }
  if ((*taken)->results.size() != 1) {
    return api::UnexpectedReply("Take");
  }
  const core::TakeResult& result = (*taken)->results.front();
  if (result.verdict == core::TakeVerdict::kNoPool) {
    return Error{ErrorCode::kNotFound,
                 "there is no central pool " + request.price.pool +
                     ": create it with `holdfast quota create --mode central`. Leased pools need "
                     "an agent: send their requests to `holdfast agent`",
                 "pool", "an existing central pool"};
  }
  return limits::ToDecision(result, limits::Mode::kCentral);
}

}  // namespace holdfast::http
