// Where the programs of Holdfast are, for verbs that start one of them.
#pragma once

#include <string>

namespace holdfast::cli {

// The program that runs. Absolute.
std::string ProgramPath();
// One that was installed or built together with it: in the same folder.
std::string PathBeside(const std::string& program);

// Makes iconv load the modules of the tarball, if the program is part of one. The system's modules
// may be missing, or belong to another C library. Call this before iconv is first used and before
// other threads start, because it sets an environment variable.
void UseBundledEncodings();

}  // namespace holdfast::cli
