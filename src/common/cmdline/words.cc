#include "common/cmdline/words.h"

#include <algorithm>
#include <set>
#include <sstream>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/suggest.h"
#include "common/base/utf8.h"

namespace holdfast::cli {
namespace {

std::vector<const CLI::App*> VerbsOf(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

const CLI::App* FindVerb(const CLI::App& app, const std::string& word) {
  for (const CLI::App* verb : VerbsOf(app)) {
    if (verb->get_name() == word) {
      return verb;
    }
  }
  return nullptr;
}

// The subcommand that the words begin with, and how many of the words name it.
struct Chosen {
  const CLI::App* verb;
  std::size_t words = 0;
  std::string path;
};

Chosen ChosenBy(const CLI::App& root, const std::vector<std::string>& words) {
  Chosen chosen{&root, 0, root.get_name()};
  while (chosen.words < words.size()) {
    const CLI::App* next = FindVerb(*chosen.verb, words[chosen.words]);
    if (next == nullptr) {
      break;
    }
    chosen.verb = next;
    chosen.path += " " + words[chosen.words++];
  }
  return chosen;
}

const CLI::Option* FindOption(const CLI::App& verb, const std::string& name) {
  for (const CLI::Option* option : verb.get_options()) {
    if (option->check_name(name)) {
      return option;
    }
  }
  return nullptr;
}

bool IsOption(const std::string& word) {
  return word.size() > 1 && word.front() == '-';
}

// Whether the word is an option whose value is the next word.
bool TakesNext(const CLI::App& verb, const std::string& word) {
  const bool is_long = word.starts_with("--");
  if (word.find('=') != std::string::npos || (!is_long && word.size() > 2)) {
    return false;
  }
  const CLI::Option* option = FindOption(verb, word);
  // The type of a flag has a size of 1 too; only the number of expected items is 0.
  return option != nullptr && option->get_items_expected_max() > 0;
}

std::vector<std::string> NamesOf(const std::vector<const CLI::App*>& verbs) {
  std::vector<std::string> names;
  for (const CLI::App* verb : verbs) {
    if (!verb->get_name().starts_with("__")) {
      names.push_back(verb->get_name());
    }
  }
  return names;
}

std::vector<std::string> OptionsOf(const CLI::App& verb) {
  std::vector<std::string> names;
  for (const CLI::Option* option : verb.get_options()) {
    for (const std::string& name : option->get_lnames()) {
      names.push_back("--" + name);
    }
  }
  return names;
}

}  // namespace

std::vector<std::string> AsOptions(const CLI::App& root, std::vector<std::string> words) {
  if (words.empty()) {
    return words;
  }
  if (words.front() == "version" && words.size() == 1) {
    return {"--version"};
  }
  if (words.front() == "help") {
    words.erase(words.begin());
    words.emplace_back("--help");
    return words;
  }
  const Chosen chosen = ChosenBy(root, words);
  if (chosen.words > 0 && FindOption(*chosen.verb, "--json") == nullptr) {
    std::replace(words.begin(), words.end(), std::string("--json"), std::string("--output=json"));
  }
  return words;
}

std::size_t BeginOfCommand(const CLI::App& verb, const std::vector<std::string>& words) {
  bool named = false;
  for (std::size_t at = 0; at < words.size(); ++at) {
    if (words[at] == "--") {
      return at;
    }
    if (IsOption(words[at])) {
      at += TakesNext(verb, words[at]) ? 1 : 0;
    } else if (named) {
      return at;
    } else {
      named = true;
    }
  }
  return words.size();
}

std::string Explain(const CLI::App& root, const std::vector<std::string>& words,
                    const std::string& message) {
  const Chosen chosen = ChosenBy(root, words);
  const std::string see = fmt::format(" (see `{} --help`)", chosen.path);
  for (std::size_t at = chosen.words; at < words.size() && words[at] != "--"; ++at) {
    const std::string& word = words[at];
    if (IsOption(word)) {
      const std::string name = word.substr(0, word.find('='));
      const std::string known = name.starts_with("--") ? name : name.substr(0, 2);
      if (FindOption(*chosen.verb, known) == nullptr) {
        return fmt::format("unknown option {}{}{}", name, DidYouMean(name, OptionsOf(*chosen.verb)),
                           see);
      }
      at += TakesNext(*chosen.verb, word) ? 1 : 0;
    } else if (const auto verbs = NamesOf(VerbsOf(*chosen.verb)); !verbs.empty()) {
      if (!IsUtf8(word)) {
        return NotUtf8("the command");
      }
      return fmt::format("unknown command {}{}{}", word, DidYouMean(word, verbs), see);
    }
  }
  return message + see;
}

bool WantsJson(const std::vector<std::string>& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    const bool spaced = (words[i] == "-o" || words[i] == "--output") && i + 1 < words.size() &&
                        words[i + 1] == "json";
    if (spaced || words[i] == "-ojson" || words[i] == "--output=json" || words[i] == "--json") {
      return true;
    }
  }
  return false;
}

void RequireUtf8(CLI::App& root, const std::vector<std::string>& words,
                 const std::set<const CLI::Option*>& paths) {
  CLI::App* verb = &root;
  for (std::size_t i = 0, depth = ChosenBy(root, words).words; i < depth; ++i) {
    verb = verb->get_subcommand(words[i]);
  }
  for (CLI::Option* option : verb->get_options()) {
    if (!paths.contains(option)) {
      option->check(
          [](const std::string& value) { return IsUtf8(value) ? "" : NotUtf8("the value"); });
    }
  }
}

std::string NotUtf8(const std::string& what) {
  return what +
         " is not UTF-8: check the encoding of the terminal, or of the file that it comes from";
}

bool IsPathSetting(std::string_view name) {
  const std::string_view last = name.substr(name.find_last_of("-._") + 1);
  return last == "dir" || last == "file" || last == "log" || last == "ca" || last == "cert" ||
         last == "key";
}

std::string Completions(const CLI::App& root, const std::string& line) {
  std::istringstream stream(line);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) {
    words.push_back(std::move(word));
  }
  const bool begun = !line.empty() && line.back() != ' ' && words.size() > 1;
  const std::string last = begun ? words.back() : "";
  if (begun) {
    words.pop_back();
  }
  if (!words.empty()) {
    words.erase(words.begin());  // This is the name of the program.
  }
  const Chosen chosen = ChosenBy(root, words);
  const bool command = std::find(words.begin(), words.end(), "--") != words.end();
  const bool value = words.size() > chosen.words && TakesNext(*chosen.verb, words.back());
  std::set<std::string> fitting;
  if (!command && !value) {
    std::vector<std::string> all = NamesOf(VerbsOf(*chosen.verb));
    if (all.empty() || last.starts_with("-")) {
      all = OptionsOf(*chosen.verb);
    }
    for (const std::string& name : all) {
      if (name.starts_with(last)) {
        fitting.insert(name);
      }
    }
  }
  return fmt::format("{}{}", fmt::join(fitting, "\n"), fitting.empty() ? "" : "\n");
}

std::string CompletionScript(const std::string& shell) {
  if (shell == "bash") {
    return "complete -o default -C 'holdfast __complete' holdfast\n";
  }
  if (shell == "zsh") {
    return "#compdef holdfast\n"
           "_holdfast() {\n"
           "  local -a found\n"
           "  found=(\"${(@f)$(COMP_LINE=\"${(j: :)words[1,CURRENT]}\" holdfast __complete)}\")\n"
           "  [[ -n $found ]] && compadd -a found || _files\n"
           "}\n"
           // zsh runs an installed file as the body of the function, at the first completion.
           "if [[ $funcstack[1] == _holdfast ]]; then _holdfast; else compdef _holdfast holdfast; "
           "fi\n";
  }
  if (shell == "fish") {
    return "complete -c holdfast -a '(env COMP_LINE=(commandline -cp) holdfast __complete)'\n";
  }
  return {};
}

}  // namespace holdfast::cli
