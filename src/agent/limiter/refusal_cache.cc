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

// If the lines of one bucket carry different limits, the result does not tell which has refused.
bool HasOneLimit(std::span<const core::TakeLine> lines, const core::TakeLine& line) {
  return std::all_of(lines.begin(), lines.end(), [&](const core::TakeLine& other) {
    return other.key != line.key || other.pool != line.pool || other.definition == line.definition;
  });
}

// Returns how much later a request can pass if it costs `extra` more, and waits `less_wait` less
// for its turn. Only a token bucket that refills makes a difference for either.
Duration ExtraWait(const core::TakeResult& refusal, MilliTokens extra, Duration less_wait) {
  const core::LimitSpec& spec = refusal.spec;
  if (refusal.verdict != core::TakeVerdict::kEmpty || spec.window != core::WindowKind::kNone ||
      spec.IsZero()) {
    return {};
  }
  // A full bucket admits any cost.
  const Duration most = std::max(refusal.reset_after - refusal.retry_after, Duration{});
  const core::FineTokens nanoseconds =
      (core::FineTokens{extra} * spec.period * 1'000'000'000 + spec.tokens - 1) / spec.tokens +
      static_cast<core::FineTokens>(less_wait.count());
  return nanoseconds < static_cast<core::FineTokens>(most.count())
             ? Duration(static_cast<std::int64_t>(nanoseconds))
             : most;
}

}  // namespace

core::TakeResult RefusalCache::Entry::ResultAt(BootTime now) const {
  core::TakeResult aged = result;
  aged.admitted = false;
  aged.capped = 0;
  aged.turn_after = {};
  aged.retry_after = std::max(result.retry_after - (now - received_at), Duration{});
  aged.reset_after = std::max(result.reset_after - (now - received_at), Duration{});
  return aged;
}

void RefusalCache::Record(std::span<const core::TakeLine> lines,
                          std::span<const core::TakeResult> results, BootTime sent_at,
                          BootTime now) {
  HF_CHECK(lines.size() == results.size(), "each line has a result");
  bool is_cached = false;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const core::TakeLine& line = lines[i];
    const core::TakeResult& result = results[i];
    if ((result.verdict != core::TakeVerdict::kEmpty &&
         result.verdict != core::TakeVerdict::kKeyLimit) ||
        result.spec.shadow || (result.spec.tokens == 0 && !result.spec.IsZero())) {
      continue;
    }
    // The service decided at some time after `sent_at`, so the refusal holds at least until then.
    const BootTime expires_at = sent_at + std::min(result.retry_after, kLifetime);
    const core::BucketChange change = ChangeOfBucket(lines, line);
    if (expires_at > now && change.needs_tokens && !change.creates_tokens &&
        HasOneLimit(lines, line)) {
      const MilliTokens cost = std::max(change.take, change.check);
      refusals_.Put(BucketNameOf(line),
                    {cost, line.wait, line.definition, line.is_override, result, now}, expires_at);
      is_cached = true;
    }
  }
  RecordBalances(lines, results, is_cached, sent_at, now);
}

// A balance is kept up to date for as long as any refusal could be reported together with it.
void RefusalCache::RecordBalances(std::span<const core::TakeLine> lines,
                                  std::span<const core::TakeResult> results, bool is_refusal_cached,
                                  BootTime sent_at, BootTime now) {
  balances_.EraseExpired(now);
  if (!is_refusal_cached && (refusals_.entries().empty() || balances_.entries().empty())) {
    return;
  }
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const core::TakeResult& result = results[i];
    const std::string name = BucketNameOf(lines[i]);
    if (result.verdict != core::TakeVerdict::kOk) {
      balances_.Erase(name);
    } else if (is_refusal_cached || balances_.Find(name, now) != nullptr) {
      const bool ends = result.spec.window != core::WindowKind::kNone;
      balances_.Put(name, {0, {}, lines[i].definition, lines[i].is_override, result, now},
                    sent_at + (ends ? std::min(result.reset_after, kLifetime) : kLifetime));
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
    const Entry* const refusal = refusals_.Find(BucketNameOf(lines[i]), now);
    // A request that may wait longer than the refused one could get a turn.
    if (refusal == nullptr || !refusal->HasLimitOf(lines[i]) || lines[i].wait > refusal->wait) {
      continue;
    }
    const core::BucketChange change = ChangeOfBucket(lines, lines[i]);
    const MilliTokens cost = std::max(change.take, change.check);
    // The service reports mistakes, such as a cost above the capacity.
    if (!change.needs_tokens || change.creates_tokens || cost < refusal->cost ||
        core::FindMistake(refusal->result.spec, refusal->result.spec.per_key, change) !=
            core::TakeVerdict::kOk) {
      continue;
    }
    results.resize(lines.size());
    results[i] = refusal->ResultAt(now);
    results[i].retry_after +=
        ExtraWait(refusal->result, cost - refusal->cost, refusal->wait - lines[i].wait);
  }
  AddBalances(lines, now, results);
  return results;
}

void RefusalCache::AddBalances(std::span<const core::TakeLine> lines, BootTime now,
                               std::vector<core::TakeResult>& results) const {
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Entry* const balance = results[i].verdict == core::TakeVerdict::kOk
                                     ? balances_.Find(BucketNameOf(lines[i]), now)
                                     : nullptr;
    if (balance != nullptr && balance->HasLimitOf(lines[i])) {
      results[i] = balance->ResultAt(now);
    }
  }
}

}  // namespace holdfast::agent
