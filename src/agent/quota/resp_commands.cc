#include "agent/quota/resp_commands.h"

#include <algorithm>
#include <utility>

#include "agent/quota/limit_answer.h"
#include "agent/quota/questions.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::agent {
namespace {

constexpr std::size_t kNameShown = 64;

const std::vector<resp::RespCommand>& Commands() {
  static const std::vector<resp::RespCommand> commands{{"HOLDFAST.ALLOW", 1}, {"CL.THROTTLE", 4}};
  return commands;
}

std::string Lower(std::string_view name) {
  std::string lower(name);
  std::transform(lower.begin(), lower.end(), lower.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return lower;
}

}  // namespace

std::size_t RespTalk::Read(std::string_view input, BootTime now) {
  std::size_t taken = 0;
  while (!is_over_) {
    switch (parser_.Parse(input.substr(taken))) {
      case resp::RespParser::Result::kNeedMore:
        return taken;
      case resp::RespParser::Result::kBroken:
        Writer().Error("ERR", std::string("Protocol error: ") + parser_.error());
        is_over_ = true;
        break;
      case resp::RespParser::Result::kCommand:
        taken += parser_.consumed();
        if (!parser_.arguments().empty()) {
          Execute(parser_.arguments(), now);
        }
        break;
    }
  }
  return input.size();
}

bool RespTalk::IsOfQuota(std::string_view name) {
  return resp::FindCommand(Commands(), name) != nullptr;
}

void RespTalk::Run(const Arguments& arguments, int version, BootTime now) {
  session_.version = version;
  Execute(arguments, now);
}

void RespTalk::Execute(const Arguments& arguments, BootTime now) {
  if (resp::IsHttp(arguments.front())) {
    is_over_ = true;
    return;
  }
  const resp::RespCommand* command = resp::FindCommand(Commands(), arguments.front());
  if (command == nullptr) {
    const resp::RespService service{nullptr, Commands()};
    std::string answer;
    if (resp::AnswerSessionCommand(service, arguments, session_, answer)) {
      Writer().Raw(answer);
      is_over_ = session_.quit;
    } else {
      Writer().Error(
          "ERR", "unknown command '" + std::string(arguments.front().substr(0, kNameShown)) + "'");
    }
    return;
  }
  const std::size_t given = arguments.size() - 1;
  if (given < command->positional || given > command->positional + 1) {
    Writer().Error("ERR", "wrong number of arguments for '" + Lower(command->name) + "' command");
  } else if (command == Commands().data()) {
    Allow(arguments);
  } else {
    StartThrottle(arguments, now);
  }
}

// HOLDFAST.ALLOW pool [cost]
void RespTalk::Allow(const Arguments& arguments) {
  resp::RespWriter writer = Writer();
  const Result<Wish> wish =
      WishOf(std::string(arguments[1]), arguments.size() > 2 ? std::string(arguments[2]) : "");
  if (!wish.ok()) {
    return WriteError(wish.error(), writer);
  }
  const Result<Taken> taken = desk_.take(wish->pool, wish->cost);
  if (!taken.ok()) {
    return WriteError(taken.error(), writer);
  }
  const bucket::Decision& decision = taken->decision;
  if (!decision.admitted && decision.verdict == bucket::Verdict::kAbovePool) {
    return WriteError(InvalidArgument("cost", "at most the burst of the pool",
                                      "the pool can never pay for that cost"),
                      writer);
  }
  resp::RespMap map(writer);
  map.Add("allowed", decision.admitted ? 1 : 0)
      .Add("left", static_cast<std::int64_t>(decision.left / kOneToken));
  if (!decision.admitted) {
    map.Add("reason", bucket::Name(decision.verdict))
        .Add("retry_after_ms",
             std::chrono::ceil<std::chrono::milliseconds>(decision.retry_after).count());
  }
  map.WriteTo(writer);
}

// CL.THROTTLE key max_burst count period [quantity]
void RespTalk::StartThrottle(const Arguments& arguments, BootTime now) {
  resp::RespWriter writer = Writer();
  Result<Throttle> throttle = ReadThrottle({arguments.begin() + 1, arguments.end()});
  if (!throttle.ok()) {
    return WriteError(throttle.error(), writer);
  }
  Question question{.throttle = std::move(*throttle)};
  if (!Answer(question, now, writer)) {
    held_.push_back({std::move(question), session_.version, {}});
    ++waiting_;
  }
}

bool RespTalk::Answer(Question& question, BootTime now, resp::RespWriter& writer) {
  const Throttle& throttle = question.throttle;
  const auto standing = desk_.pools.Look(throttle.pool, throttle.limit, now);
  if (!standing.ok()) {
    WriteError(standing.error(), writer);
    return true;
  }
  bucket::Decision decision{.retry_after = Seconds(1)};
  bool has_lease = false;
  if (standing->exists) {
    const Result<Taken> taken = Take(question);
    if (!taken.ok()) {
      WriteError(taken.error(), writer);
      return true;
    }
    decision = taken->decision;
    has_lease = taken->lease.burst > 0;
    if (!has_lease) {
      desk_.pools.Missed(throttle.pool, now);
    }
  }
  // More than the burst is never there, however long it waits.
  if (!has_lease && !decision.admitted && standing->is_new &&
      throttle.cost <= throttle.limit.burst) {
    return false;
  }
  WriteThrottled(throttle, decision, writer);
  return true;
}

// A pool without a lease is told once what is wanted of it, and then only looked at: else all that
// this asks while it waits would count as demand.
Result<Taken> RespTalk::Take(Question& question) {
  const Throttle& throttle = question.throttle;
  const auto take = [&](MilliTokens cost) { return desk_.take(throttle.pool, cost); };
  const auto has_lease = [](const Result<Taken>& taken) {
    return taken.ok() && taken->lease.burst > 0;
  };
  const bool is_possible = throttle.cost <= throttle.limit.burst;
  if (is_possible && !std::exchange(question.is_told, true)) {
    Result<Taken> taken = take(throttle.cost);
    return throttle.cost > 0 || has_lease(taken) ? taken : take(throttle.price);
  }
  Result<Taken> taken = take(0);
  if (is_possible && throttle.cost > 0 && has_lease(taken)) {
    return take(throttle.cost);
  }
  if (taken.ok()) {
    taken->decision.admitted = is_possible && has_lease(taken);
  }
  return taken;
}

void RespTalk::Retry(BootTime now) {
  for (Held& held : held_) {
    if (!held.question.has_value()) {
      continue;
    }
    std::string answer;
    resp::RespWriter writer(answer, held.version);
    if (Answer(*held.question, now, writer)) {
      held.answers.insert(0, answer);
      held.question.reset();
      --waiting_;
    }
  }
}

std::string RespTalk::TakeAnswers() {
  for (const Held& held : held_) {
    answers_ += held.answers;
  }
  held_.clear();
  return std::exchange(answers_, {});
}

}  // namespace holdfast::agent
