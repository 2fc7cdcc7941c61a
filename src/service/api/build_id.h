// The commit that the program was built from. It has a source file of its own, so that a new commit
// recompiles only that file.
#pragma once

namespace holdfast::api {

// As `git describe` printed it when CMake last ran. Empty outside of a Git checkout.
const char* BuildId();

}  // namespace holdfast::api
