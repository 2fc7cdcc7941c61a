#include "common/base/suggest.h"

#include <algorithm>
#include <numeric>

namespace holdfast {

std::size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, replaced});
    }
  }
  return row.back();
}

std::string DidYouMean(std::string_view word, const std::vector<std::string>& names) {
  constexpr std::size_t kTypingErrorsMax = 2;
  std::size_t best = std::min(kTypingErrorsMax, word.size() / 2);
  const std::string* closest = nullptr;
  for (const std::string& name : names) {
    // The distance is at least the difference of the lengths, so a huge word costs nothing.
    if (word.empty() || word.size() > name.size() + best) {
      continue;
    }
    const std::size_t distance = name.starts_with(word) ? 0 : EditDistance(word, name);
    if (distance <= best) {
      best = distance;
      closest = &name;
    }
  }
  return closest == nullptr ? "" : "; did you mean " + *closest + "?";
}

}  // namespace holdfast
