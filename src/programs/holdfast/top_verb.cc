// `holdfast top`: the busiest resources.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/refresh.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

constexpr std::uint64_t kLimit = 20;
constexpr std::uint64_t kLimitMax = 1024;

struct TopOptions {
  std::optional<std::uint64_t> limit;
  RefreshOptions refresh;
};

// Of one operation in all, or of nothing yet, a rate would say too much.
std::string Rate(std::uint64_t count, Duration window) {
  const double seconds = std::chrono::duration<double>(window).count();
  return seconds > 0 ? fmt::format("{:.1f}", static_cast<double>(count) / seconds) : "-";
}

Object JsonOf(const client::HotResources& hot) {
  std::vector<Object> rows;
  for (const client::HotResource& resource : hot.resources) {
    rows.push_back({{"namespace", resource.namespace_name},
                    {"resource", resource.resource},
                    NameField(resource.resource),
                    {"operations", resource.operations},
                    {"error", resource.error},
                    {"acquires", resource.acquires},
                    {"waits", resource.waits}});
  }
  return {{"window_ms", ToMillis(hot.window)},
          {"operations", hot.operations},
          {"error_max", hot.error_max},
          {"resources", std::move(rows)}};
}

Object TextOf(const client::HotResources& hot) {
  std::vector<Object> rows;
  for (const client::HotResource& resource : hot.resources) {
    rows.push_back({{"ops_per_s", Rate(resource.operations, hot.window)},
                    {"error", Rate(resource.error, hot.window)},
                    {"acquires_per_s", Rate(resource.acquires, hot.window)},
                    {"waits_per_s", Rate(resource.waits, hot.window)},
                    {"namespace", resource.namespace_name},
                    {"resource", resource.resource}});
  }
  return {{"window_ms", ToMillis(hot.window)},
          {"ops_per_s", Rate(hot.operations, hot.window)},
          {"error_max", Rate(hot.error_max, hot.window)},
          {"resources", std::move(rows)}};
}

int Top(const Invocation& invocation, const TopOptions& options) {
  // As everywhere, 0 means all that there are.
  const std::uint64_t limit =
      options.limit == std::uint64_t{0} ? kLimitMax : options.limit.value_or(kLimit);
  if (limit > kLimitMax) {
    return Fail(invocation,
                InvalidArgument("limit", "0 to 1024", fmt::format("limit is {}", limit)));
  }
  return ShowAndRefresh(invocation, options.refresh, [&](client::Client& client) -> Result<Object> {
    const auto hot = client.ListHotResources(invocation.connection.name_space,
                                             static_cast<std::uint32_t>(limit));
    if (!hot.ok()) {
      return hot.error();
    }
    return invocation.format == Format::kJson ? JsonOf(*hot) : TextOf(*hot);
  });
}

}  // namespace

void AddTopVerb(CommandLine& line) {
  auto options = std::make_shared<TopOptions>();
  Verb verb = line.OnService(
      "top", "Inspection",
      "Show the busiest locks. It covers all namespaces that you may use, or only --namespace. "
      "Rates are commands per second over about the last 15 to 30 seconds, and overestimate by at "
      "most the error shown. On a terminal the output refreshes until interrupted.");
  AddRefreshOptions(verb, options->refresh);
  verb.Number("--limit", options->limit, "Maximum number of locks to show; 0 shows all (20)")
      .Example("holdfast top --once -o json")
      .Exits({})
      .Run([options](const Invocation& invocation) { return Top(invocation, *options); });
}

}  // namespace holdfast::cli
