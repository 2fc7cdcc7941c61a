// Sends the messages of gRPC's library to our log.
#pragma once

namespace holdfast::rpc {

// Only errors are for operators. They become warnings, and everything else becomes debug output.
// The effect is on the whole process, and further calls change nothing.
void RedirectLibraryLog();

}  // namespace holdfast::rpc
