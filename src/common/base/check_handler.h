// For simulations, which report a broken HF_CHECK and go on with another life.
#pragma once

#include <string>

namespace holdfast {

// Called first when a check fails in this thread, with its text and place; may throw. Null, as it
// is at first: the process ends.
using CheckHandler = void (*)(const std::string& what);
void SetCheckHandler(CheckHandler handler);

}  // namespace holdfast
