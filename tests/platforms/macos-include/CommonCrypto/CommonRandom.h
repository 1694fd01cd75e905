/* The declarations that the allocator needs from this header of the macOS SDK, which Zig lacks. */
#include <stddef.h>
int CCRandomGenerateBytes(void *bytes, size_t count);
