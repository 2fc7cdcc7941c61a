holdfast_program(holdfast-bench SOURCES bench_main.cc bench_verbs.cc DEPS bench cmdline process
                 LIBS absl::synchronization)
