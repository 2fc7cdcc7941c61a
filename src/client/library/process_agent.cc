#include "client/library/process_agent.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/library/call.h"
#include "common/base/id.h"

namespace holdfast::client {
namespace {

constexpr std::size_t kNameBytesMax = 255;

// The service would not say that this name is none: to it, a pool without a lease is one that it
// does not have.
bool IsPoolName(std::string_view name) {
  const auto is_letter_or_digit = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
  };
  const auto fits = [&](char c) {
    return is_letter_or_digit(c) || std::string_view("._:-/").find(c) != std::string_view::npos;
  };
  return !name.empty() && name.size() <= kNameBytesMax && is_letter_or_digit(name.front()) &&
         std::all_of(name.begin(), name.end(), fits);
}

}  // namespace

ProcessAgent::ProcessAgent()
    : id_("process-" + ToHex(RandomId()).substr(0, 16)),
      trouble_(MakeError(ErrorCode::kUnavailable, "the service has not answered yet")) {}

Result<bucket::Share> ProcessAgent::Add(QuotaLeases& leases, const std::string& pool,
                                        std::shared_ptr<bucket::ForeignBucket> bucket) {
  if (!IsPoolName(pool)) {
    return InvalidArgument("pool",
                           "1 to 255 small letters, digits and . _ : - / (a letter or digit first)",
                           "a pool cannot be named that");
  }
  const Result<LeasedPool*> leased =
      bucket == nullptr ? leases.Find(pool) : leases.Adopt(pool, std::move(bucket), clock_.Now());
  if (!leased.ok()) {
    return leased.error();
  }
  return bucket::Share((*leased)->bucket, clock_);
}

Status ProcessAgent::Renewed() const {
  const std::lock_guard lock(mutex_);
  return trouble_.has_value() ? Status(*trouble_) : Status();
}

Status ProcessAgent::BeginIncarnation() {
  ++start_;
  return {};
}

void ProcessAgent::Tell(std::optional<Error> trouble) {
  const std::lock_guard lock(mutex_);
  trouble_ = std::move(trouble);
}

}  // namespace holdfast::client
