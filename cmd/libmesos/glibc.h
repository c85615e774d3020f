// CGO_CFLAGS includes this header in every C file, including those of runtime/cgo. glibc releases after 2.31 gave these
// functions new symbol versions without changing them, so a library linked against them would not load on older
// systems. This header selects the original versions.
#if defined(__ASSEMBLER__) // assembly files call none of them
#elif defined(__x86_64__)
#define FIRST "GLIBC_2.2.5"
#elif defined(__aarch64__)
#define FIRST "GLIBC_2.17"
#endif
#ifdef FIRST
#define OLD(name) __asm__(".symver " #name "," #name "@" FIRST);
OLD(pthread_attr_getstack)
OLD(pthread_attr_getstacksize)
OLD(pthread_create)
OLD(pthread_detach)
OLD(pthread_key_create)
OLD(pthread_setspecific)
OLD(pthread_sigmask)
OLD(pthread_getattr_np)
#endif
