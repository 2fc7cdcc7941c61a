/* LD_PRELOAD library for exit_test.py. After the program's exit handlers have run, it reports whether
   OpenSSL is still usable, as a late thread of gRPC needs it to be. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>

__attribute__((destructor)) static void report(void) {
  int (*init)(uint64_t, const void*) = dlsym(RTLD_DEFAULT, "OPENSSL_init_crypto");
  if (init != NULL) {
    /* This fails once OPENSSL_cleanup has run. */
    fprintf(stderr, "at exit, OpenSSL is %s\n", init(0, NULL) == 1 ? "usable" : "cleaned up");
  }
}
