// Looks at the words of a command line outside of the parser: where a child command begins, what a
// misspelled option or subcommand may have meant, and what a shell can complete.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
class Option;
}  // namespace CLI

namespace holdfast::cli {

// Turns "version", "help COMMAND" and "--json", which many programs accept, into our options.
std::vector<std::string> AsOptions(const CLI::App& root, std::vector<std::string> words);

// For a subcommand that runs a child command: returns the position of `--`, or of the first word
// that is neither an option nor the NAME, or words.size(). `words` start after the subcommand.
std::size_t BeginOfCommand(const CLI::App& verb, const std::vector<std::string>& words);

// Explains what is wrong with words that the parser refused with `message`.
std::string Explain(const CLI::App& root, const std::vector<std::string>& words,
                    const std::string& message);

// Whether the words ask for JSON output. Errors that occur before or during parsing must respect
// that too.
bool WantsJson(const std::vector<std::string>& words);

// Makes the parser refuse values that are not UTF-8, which no request could carry, for the
// subcommand that `words` begin with. The options in `paths` take any bytes.
void RequireUtf8(CLI::App& root, const std::vector<std::string>& words,
                 const std::set<const CLI::Option*>& paths);
// Returns the message of such a refusal.
std::string NotUtf8(const std::string& what);
// Whether a setting such as `tls.cert` or `--data-dir` holds a path, by the last part of its name.
bool IsPathSetting(std::string_view name);

// Returns the completions of the last word of `line`, one per line.
std::string Completions(const CLI::App& root, const std::string& line);
// Returns the completion script for a shell, or an empty text if the shell is not known.
std::string CompletionScript(const std::string& shell);

}  // namespace holdfast::cli
