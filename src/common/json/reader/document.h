// Runs simdjson for code that walks its output directly. Each thread reuses one parser, so `root`
// and everything in it are valid only until the same thread parses another text.
#pragma once

#include <string_view>

#include "holdfast/result.h"

namespace simdjson::dom {
class element;
}

namespace holdfast::json {

// Fails with kInvalidArgument if the text is not JSON, is not UTF-8, is nested more deeply than
// kJsonDepthMax, or has an integer of more than 64 bits.
Status ParseDocument(std::string_view text, simdjson::dom::element& root);

// Also accepts a byte order mark, and rounds an integer of more than 64 bits to a double.
Status ParseDocumentLeniently(std::string_view text, simdjson::dom::element& root);

}  // namespace holdfast::json
