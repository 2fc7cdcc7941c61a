// Whether all regions together kept the bound of a quota: in any interval of length t at most
// R t + B is admitted. Judged from outside of the agents, which decide at some moment between a
// question and its answer: a request counts for the intervals that have both. So what is called a
// violation is one, however late this process was.
#pragma once

#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::cli {

// Times count from any one moment.
struct Admission {
  Duration asked{};
  Duration answered{};
  MilliTokens cost = 0;
};

struct LimitInForce {
  Duration since{};
  QuotaSize size;
};

// The interval that came closest to what it may admit, or went furthest beyond.
struct BoundUse {
  MilliTokens most = 0;     // that was admitted in it on top of R t
  MilliTokens allowed = 0;  // B, when it began
  Duration begin{};
  Duration end{};
  bool holds() const { return most <= allowed; }
};

// `limits` are in the order of their times; the first one also counts for what was before.
BoundUse JudgeBound(const std::vector<Admission>& admissions,
                    const std::vector<LimitInForce>& limits);

}  // namespace holdfast::cli
