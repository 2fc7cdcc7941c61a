// `holdfast demo --console`: a server, an agent and a few busy clients, for a look at the web
// console.
#pragma once

#include "common/cmdline/command_line.h"

namespace holdfast::demo {

// Runs until a signal arrives, and returns the exit code of the program. Call it before any other
// thread is started, because it changes the signal mask and the environment.
int RunConsoleDemo(const cli::Invocation& invocation);

}  // namespace holdfast::demo
