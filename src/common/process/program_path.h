// Where the programs of Holdfast are, for verbs that start one of them.
#pragma once

#include <string>

namespace holdfast::cli {

// The program that runs. Absolute.
std::string ProgramPath();
// One that was installed or built together with it: in the same folder.
std::string PathBeside(const std::string& program);

}  // namespace holdfast::cli
