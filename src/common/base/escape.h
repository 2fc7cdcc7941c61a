// Escapes text that others wrote before it goes to a terminal or a log. Control characters can move
// the cursor, line and paragraph separators split a line for many readers of logs and JSON lines,
// and bidirectional controls reorder what a person sees. Letters of every script stay as they are.
#pragma once

#include <string>
#include <string_view>

namespace holdfast {

// Returns `text` as one printable line. ASCII controls and bytes that are not UTF-8 become \xNN,
// and the other unsafe characters become \uNNNN.
std::string EscapeLine(std::string_view text);

// The same for output that is already laid out, so line feeds and tabs stay. Only \uNNNN is used,
// which means that JSON and TOML keep their values. A byte that is not UTF-8 becomes \ufffd.
std::string EscapeDocument(std::string_view text);

}  // namespace holdfast
