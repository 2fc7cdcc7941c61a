// Lays out the text of --help, in the same way with every version of CLI11.
#pragma once

#include <memory>
#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming)
class FormatterBase;
}  // namespace CLI

namespace holdfast::cli {

// `usage_tail` follows the usage line directly, and may have further lines.
std::shared_ptr<CLI::FormatterBase> MakeHelpFormat(std::string usage_tail);

}  // namespace holdfast::cli
