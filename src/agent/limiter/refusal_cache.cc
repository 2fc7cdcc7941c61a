// Caches refusals by bucket, and works out what a later request for that bucket would be told.
#include "agent/limiter/refusal_cache.h"

#include <algorithm>
#include <string>

#include "common/base/check.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::agent {
namespace {

// The name of a pool cannot contain a zero byte.
std::string BucketNameOf(const core::TakeLine& line) {
  return line.pool + '\0' + line.key;
}

// Adds up the lines that name the same bucket as `line`.
core::BucketChange ChangeOfBucket(std::span<const core::TakeLine> lines,
                                  const core::TakeLine& line) {
  core::BucketChange change;
  for (const core::TakeLine& other : lines) {
    if (other.key == line.key && other.pool == line.pool) {
      change.Add(other.action, other.cost);
    }
  }
  return change;
}

// Returns how much longer a request must wait if it costs `extra` more.
Duration ExtraWait(const core::TakeResult& refusal, MilliTokens extra) {
  if (refusal.verdict != core::TakeVerdict::kEmpty) {
    return {};
  }
  // A full bucket admits any cost, and a window admits nothing more before it ends.
  const Duration most = std::max(refusal.reset_after - refusal.retry_after, Duration{});
  const core::LimitSpec& spec = refusal.spec;
  const core::FineTokens nanoseconds =
      (core::FineTokens{extra} * spec.period * 1'000'000'000 + spec.tokens - 1) / spec.tokens;
  return nanoseconds < static_cast<core::FineTokens>(most.count())
             ? Duration(static_cast<std::int64_t>(nanoseconds))
             : most;
}

}  // namespace

void RefusalCache::Record(std::span<const core::TakeLine> lines,
                          std::span<const core::TakeResult> results, BootTime sent_at,
                          BootTime now) {
  HF_CHECK(lines.size() == results.size(), "each line has a result");
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const core::TakeResult& result = results[i];
    if ((result.verdict != core::TakeVerdict::kEmpty &&
         result.verdict != core::TakeVerdict::kKeyLimit) ||
        result.spec.shadow || result.spec.tokens == 0) {
      continue;
    }
    // The service decided at some time after `sent_at`, so the refusal holds at least until then.
    const BootTime expires_at = sent_at + std::min(result.retry_after, kLifetime);
    const core::BucketChange change = ChangeOfBucket(lines, lines[i]);
    if (expires_at > now && change.needs_tokens && !change.creates_tokens) {
      refusals_.Put(BucketNameOf(lines[i]),
                    {std::max(change.take, change.check), lines[i].definition, result, now},
                    expires_at);
    }
  }
}

void RefusalCache::ForgetRefunded(std::span<const core::TakeLine> lines) {
  for (const core::TakeLine& line : lines) {
    if (line.action == core::TakeAction::kRefund || line.action == core::TakeAction::kReset) {
      refusals_.Erase(BucketNameOf(line));
    }
  }
}

std::vector<core::TakeResult> RefusalCache::Find(std::span<const core::TakeLine> lines,
                                                 BootTime now) {
  refusals_.EraseExpired(now);
  std::vector<core::TakeResult> results;
  for (std::size_t i = 0; i < lines.size() && !refusals_.entries().empty(); ++i) {
    const Refusal* const refusal = refusals_.Find(BucketNameOf(lines[i]), now);
    if (refusal == nullptr || refusal->definition != lines[i].definition) {
      continue;
    }
    const core::BucketChange change = ChangeOfBucket(lines, lines[i]);
    const MilliTokens cost = std::max(change.take, change.check);
    // A cost above the capacity is a mistake, which the service reports.
    if (!change.needs_tokens || change.creates_tokens || cost < refusal->cost ||
        cost > refusal->result.spec.Capacity()) {
      continue;
    }
    results.resize(lines.size());
    core::TakeResult& result = results[i] = refusal->result;
    const Duration age = now - refusal->received_at;
    result.retry_after += ExtraWait(refusal->result, cost - refusal->cost) - age;
    result.reset_after = std::max(result.reset_after - age, Duration{});
  }
  return results;
}

}  // namespace holdfast::agent
