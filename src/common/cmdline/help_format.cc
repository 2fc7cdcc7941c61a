#include "common/cmdline/help_format.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

namespace holdfast::cli {
namespace {

constexpr std::size_t kHelpWidth = 88;
constexpr std::size_t kHelpColumn = 32;

// Breaks lines between words; every line but the first is indented.
std::string Wrapped(const std::string& text, std::size_t indent, std::size_t begin) {
  std::string wrapped;
  std::size_t column = begin;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(' ', at), text.size());
    if (column > indent && column + (end - at) > kHelpWidth) {
      wrapped += "\n" + std::string(indent, ' ');
      column = indent;
    } else if (at > 0) {
      wrapped += " ";
      ++column;
    }
    wrapped += text.substr(at, end - at);
    column += end - at;
    at = end + 1;
  }
  return wrapped;
}

class HelpFormat : public CLI::Formatter {
 public:
  explicit HelpFormat(std::string usage_tail) : usage_tail_(std::move(usage_tail)) {
    column_width(kHelpColumn);
  }

  // Newer versions of CLI11 would wrap the description and the footer again.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    const std::string footer = app->get_footer();
    return make_description(app) + make_usage(app, std::move(name)) + make_positionals(app) +
           make_groups(app, mode) + make_subcommands(app, mode) + "\n" + footer +
           (footer.empty() ? "" : "\n");
  }
  // They also write these two headings in capitals, and leave out the word "Usage".
  std::string make_group(std::string heading, bool positional,
                         std::vector<const CLI::Option*> options) const override {
    if (positional || heading == "OPTIONS") {
      heading = positional ? "Positionals" : "Options";
    }
    return CLI::Formatter::make_group(std::move(heading), positional, std::move(options));
  }
  std::string make_description(const CLI::App* app) const override {
    return Wrapped(app->get_description(), 0, 0) + "\n\n";
  }
  std::string make_usage(const CLI::App* app, std::string name) const override {
    for (const CLI::App* parent = app->get_parent(); parent != nullptr;
         parent = parent->get_parent()) {
      name = parent->get_name() + " " + name;
    }
    std::string usage = CLI::Formatter::make_usage(app, name);
    usage.erase(usage.find_last_not_of('\n') + 1).erase(0, usage.find(name));
    return "Usage: " + usage + usage_tail_ + "\n";
  }
  // In a list of verbs the first sentence is enough.
  std::string make_subcommand(const CLI::App* app) const override {
    const std::string purpose = app->get_description();
    const std::size_t end = purpose.find_first_of(".;:");
    return Row("  " + app->get_name(), purpose.substr(0, end));
  }
  // A name that says no is shown as it is typed.
  std::string make_option_name(const CLI::Option* option, bool positional) const override {
    constexpr std::string_view kNo = "{false}";
    std::string name = CLI::Formatter::make_option_name(option, positional);
    const std::size_t at = name.find(kNo);
    return at == std::string::npos ? name : name.erase(at, kNo.size());
  }
  std::string make_option(const CLI::Option* option, bool positional) const override {
    return Row("  " + make_option_name(option, positional) + make_option_opts(option),
               make_option_desc(option));
  }

 private:
  static std::string Row(const std::string& left, const std::string& right) {
    const bool fits = left.size() + 2 <= kHelpColumn;
    const std::string start = fits ? left + std::string(kHelpColumn - left.size(), ' ')
                                   : left + "\n" + std::string(kHelpColumn, ' ');
    return start + Wrapped(right, kHelpColumn, kHelpColumn) + "\n";
  }

  const std::string usage_tail_;
};

}  // namespace

std::shared_ptr<CLI::FormatterBase> MakeHelpFormat(std::string usage_tail) {
  return std::make_shared<HelpFormat>(std::move(usage_tail));
}

}  // namespace holdfast::cli
