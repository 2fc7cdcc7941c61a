// The quota identity of a process that uses the client library without a per-host agent.
#include "client/library/process_agent.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/library/call.h"
#include "common/base/id.h"

namespace holdfast::client {
namespace {

constexpr std::size_t kNameBytesMax = 255;

// The library checks the name itself, because the service would report an invalid name only as a
// pool that does not exist.
bool IsPoolName(std::string_view name) {
  const auto is_letter_or_digit = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
  };
  const auto is_allowed = [&](char c) {
    return is_letter_or_digit(c) || std::string_view("._:-/").find(c) != std::string_view::npos;
  };
  return !name.empty() && name.size() <= kNameBytesMax && is_letter_or_digit(name.front()) &&
         std::all_of(name.begin(), name.end(), is_allowed);
}

}  // namespace

ProcessAgent::ProcessAgent()
    : id_("process-" + ToHex(RandomId()).substr(0, 16)),
      error_(MakeError(ErrorCode::kUnavailable, "the service has not responded yet")) {}

Result<bucket::Share> ProcessAgent::Add(QuotaLeases& leases, const std::string& pool,
                                        std::shared_ptr<bucket::ForeignBucket> bucket) {
  if (!IsPoolName(pool)) {
    return InvalidArgument(
        "pool", "1 to 255 lower-case letters, digits and . _ : - / (a letter or digit first)",
        "the pool name is not valid");
  }
  const Result<std::shared_ptr<LeasedPool>> leased =
      bucket == nullptr ? leases.Find(pool, Pin::kForever)
                        : leases.Adopt(pool, std::move(bucket), clock_.Now());
  if (!leased.ok()) {
    return leased.error();
  }
  return bucket::Share((*leased)->bucket, clock_);
}

Status ProcessAgent::Renewed() const {
  const std::lock_guard lock(mutex_);
  return error_.has_value() ? Status(*error_) : Status();
}

Status ProcessAgent::BeginIncarnation() {
  ++start_;
  return {};
}

void ProcessAgent::SetError(std::optional<Error> error) {
  const std::lock_guard lock(mutex_);
  error_ = std::move(error);
}

}  // namespace holdfast::client
