// Suggests the name that a user probably meant by a misspelled one.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast {

// Returns how many characters must be inserted, removed or replaced to turn one text into the
// other.
std::size_t EditDistance(std::string_view a, std::string_view b);

// Returns "; did you mean NAME?" for the end of a message, or an empty text if no name is close. A
// name is close if it starts with `word` or differs by a typing error or two. Of equally close
// names, the last one is suggested.
std::string DidYouMean(std::string_view word, const std::vector<std::string>& names);

}  // namespace holdfast
