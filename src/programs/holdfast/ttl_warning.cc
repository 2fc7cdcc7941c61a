#include "programs/holdfast/ttl_warning.h"

#include <fmt/format.h>

#include "common/cmdline/output.h"

namespace holdfast::cli {
namespace {

// The default of a namespace: asking costs a round trip.
constexpr Duration kLongEnough = Seconds(30);

}  // namespace

Result<std::optional<std::string>> ShortTtlWarning(client::Client& client,
                                                   std::optional<Duration> ttl) {
  using Warning = std::optional<std::string>;
  if (!ttl.has_value() || *ttl >= kLongEnough) {
    return Warning();
  }
  const auto status = client.GetStatus();
  if (!status.ok()) {
    return status.error();
  }
  return *ttl >= status->recommended_ttl_min
             ? Warning()
             : fmt::format(
                   "a TTL of {} is below the {} that the service recommends: the lease may expire "
                   "during a pause or a restart",
                   ShowDuration(*ttl), ShowDuration(status->recommended_ttl_min));
}

void WarnOfShortTtl(client::Client& client, std::optional<Duration> ttl) {
  const auto warning = ShortTtlWarning(client, ttl);
  if (warning.ok() && warning->has_value()) {
    PrintNotice("warning: " + **warning);
  }
}

}  // namespace holdfast::cli
