// Converts a rate limit request to a command of the core, and its outcome to decisions.
#include "service/front/http/limit_command.h"

#include <utility>

#include "service/api/fields.h"

namespace holdfast::http {

Result<engine::Request> MakeTakeCommand(const LimitRequest& request, const std::string& principal) {
  core::TakeTokens take;
  take.lines.reserve(request.prices.size());
  for (const limits::Price& price : request.prices) {
    take.lines.push_back(limits::ToTakeLine(price));
  }
  return api::FieldReader().Finish(core::Command{principal, request.name_space, std::move(take)});
}

Result<std::vector<limits::Decision>> ReadTakeReply(const LimitRequest& request,
                                                    engine::Reply& reply) {
  const auto taken = api::OutcomeOf<core::TokensTaken>(reply, request.name_space, "Take");
  if (!taken.ok()) {
    return taken.error();
  }
  if ((*taken)->results.size() != request.prices.size()) {
    return api::UnexpectedReply("Take");
  }
  std::vector<limits::Decision> decisions;
  decisions.reserve(request.prices.size());
  for (const core::TakeResult& result : (*taken)->results) {
    if (result.verdict == core::TakeVerdict::kNoPool) {
      return Error{ErrorCode::kNotFound,
                   "there is no central pool " + request.prices[decisions.size()].pool +
                       ": create it with `holdfast quota create --mode central`. Leased pools need "
                       "an agent: send their requests to `holdfast agent`",
                   "pool", "an existing central pool"};
    }
    decisions.push_back(limits::ToDecision(result, limits::Mode::kCentral));
  }
  return decisions;
}

}  // namespace holdfast::http
