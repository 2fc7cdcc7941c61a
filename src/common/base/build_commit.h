// Identifies the sources of the running program.
#pragma once

namespace holdfast {

// Returns the abbreviated hash of the commit that the program was built from, followed by "-dirty"
// if files were modified. It returns "unknown" if the sources did not come from Git.
const char* BuildCommit();

}  // namespace holdfast
