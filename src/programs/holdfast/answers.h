// Answers of the service as what is printed, and the exit codes of refusals. Schema:
// docs/reference/cli.md.
#pragma once

#include <map>
#include <string>
#include <type_traits>

#include "common/base/policy_fields.h"
#include "common/cmdline/exit_code.h"
#include "common/cmdline/output.h"
#include "holdfast/inspection.h"
#include "holdfast/regions.h"
#include "holdfast/states.h"
#include "holdfast/types.h"

namespace holdfast::cli {

// Returns the JSON field `name`, the readable spelling that accompanies the field `resource`.
Field NameField(const std::string& resource);
Object AcquireAnswer(const client::AcquireResult& result);
// With domain and region, if the answer was about a namespace of a domain.
Object WithHome(Object answer, const std::optional<client::Home>& home);
// Why a lock was not had and what to do, in a sentence for people.
std::string InWords(const std::string& resource, const client::AcquireRequest& request,
                    const client::Refusal& refusal);
Object RenewAnswer(const client::RenewResult& result, const std::string& lease_id);
Object ReleaseAnswer(const client::ReleaseResult& result, const std::string& lease_id);
// `is_for_all` is false if the break has named one holder.
Object BreakAnswer(Format format, const client::BreakResult& result, bool is_for_all);
Object DescribeAnswer(Format format, const client::DescribeResult& result, bool has_more_holders);
// Returns everything about a record but its lock.
Object RunFields(const client::RunRecord& record);
Object ListRow(Format format, const client::ListItem& item);
Object WatchLine(Format format, const client::WatchItem& item);
Object OpenSessionAnswer(const client::OpenSessionResult& result);
Object SessionAnswer(const client::SessionDescription& session);
Object LeaderAnswer(const std::string& resource, const client::LeaderInfo& leader);
// The same for people: the second value is the leader's, or "vacant".
Object LeaderRow(const std::string& resource, const client::LeaderInfo& leader);
Object NamespaceAnswer(const client::NamespaceResult& result);
template <typename T>
std::string JsonKeyOf(const PolicyField<T>& field) {
  return std::string(field.name) + (std::is_same_v<T, Duration> ? "_ms" : "");
}
// Only the fields that are there.
Object PolicyAnswer(const client::Policy& policy);
// What `namespace import` reads.
Object NamespacesAnswer(const std::vector<client::NamespaceResult>& all);
Object StatusAnswer(const client::DetailedStatus& detailed);

// The pause before a wait without a limit is sent again after an error.
constexpr Duration kPauseToAskAgain = Seconds(1);

ExitCode ExitCodeOf(const client::Refusal& refusal);
ExitCode ExitCodeOf(client::CancelOutcome outcome);
ExitCode ExitCodeOf(client::SessionRefusal reason);

}  // namespace holdfast::cli
