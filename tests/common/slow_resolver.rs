//! A slow resolver: an `LD_PRELOAD` library that delays `getaddrinfo`. It sends no DNS query.

use std::path::PathBuf;

use super::preload::compile;

const SOURCE: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

typedef int lookup(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    for (unsigned left = atoi(getenv("SLOW_LOOKUP_SECONDS")); left > 0;) left = sleep(left);
    return ((lookup *)dlsym(RTLD_NEXT, "getaddrinfo"))("127.0.0.1", service, hints, found);
}
"#;

/// The path of the library, with which every name resolves to 127.0.0.1 after `SLOW_LOOKUP_SECONDS`.
pub fn slow_resolver_library() -> PathBuf {
    compile(SOURCE)
}
