// What is typed, before it is parsed: where a command begins, what was meant by an option or a verb
// that does not exist, and what a shell could complete.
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

// "version", "help VERB" and "--json" are what many programs take; here they are options.
std::vector<std::string> AsOptions(const CLI::App& root, std::vector<std::string> words);

// Of a verb that runs a command: the place of its first word, behind `--` or the first word that
// belongs neither to an option nor to the NAME. words.size() if there is none. `words` begin behind
// the verb.
std::size_t BeginOfCommand(const CLI::App& verb, const std::vector<std::string>& words);

// What is wrong with words that the parser refused with `message`.
std::string Explain(const CLI::App& root, const std::vector<std::string>& words,
                    const std::string& message);

// For errors of words that are not parsed, or not yet: they have to be JSON all the same.
bool WantsJson(const std::vector<std::string>& words);

// Makes the parser refuse values that are not UTF-8, which no request could carry, for the verb
// that `words` begin with. The options in `paths` take any bytes.
void RequireUtf8(CLI::App& root, const std::vector<std::string>& words,
                 const std::set<const CLI::Option*>& paths);
// The message of such a refusal.
std::string NotUtf8(const std::string& what);
// Whether a setting such as `tls.cert` or `--data-dir` holds a path, by the last part of its name.
bool IsPathSetting(std::string_view name);

// What may stand in place of the last word of `line`, one below the other.
std::string Completions(const CLI::App& root, const std::string& line);
// To be evaluated by that shell; empty if it is not known.
std::string CompletionScript(const std::string& shell);

}  // namespace holdfast::cli
