/* The trees. Jobs have ids from 1 to JOBS, ancestors first. The parent of a root, and of 0, is 0. A set of jobs is a
 * bit mask built from SET(id). */

#if defined(PAIR)		/*  1 ── 2, 3  */
#define JOBS 3
#define PARENT(id) ((id) > 1 -> 1 : 0)
#define ROOT(id) 1
#define FINALIZERS SET(1)

#elif defined(TRIO)		/*  1 ── 2, 3, 4  */
#define JOBS 4
#define PARENT(id) ((id) > 1 -> 1 : 0)
#define ROOT(id) 1
#define FINALIZERS SET(1)

#elif defined(CHAIN)		/*  1 ── 2 ── 3  and  1 ── 4  */
#define JOBS 4
#define PARENT(id) ((id) == 3 -> 2 : ((id) > 1 -> 1 : 0))
#define ROOT(id) 1
#define FINALIZERS (SET(1) | SET(2))

#elif defined(DEEP)		/*  1 ── 2 ── 3, 4  and  1 ── 5  */
#define JOBS 5
#define PARENT(id) ((id) == 3 || (id) == 4 -> 2 : ((id) > 1 -> 1 : 0))
#define ROOT(id) 1
#define FINALIZERS (SET(1) | SET(2))

#elif defined(FAN_OUT)		/*  1 ── 2, 3 , and 2 fans out: 2 ── 4  */
#define JOBS 4
#define PARENT(id) ((id) == 4 -> 2 : ((id) > 1 -> 1 : 0))
#define ROOT(id) 1
#define FINALIZERS SET(1)
#define FAN_OUT_CHILDREN SET(4)

#elif defined(FAN_OUT_CHAIN)	/*  1 ── 2 , and 2 fans out: 2 ── 3  */
#define JOBS 3
#define PARENT(id) ((id) > 1 -> (id) - 1 : 0)
#define ROOT(id) 1
#define FINALIZERS SET(1)
#define FAN_OUT_CHILDREN SET(3)

#elif defined(TWO_TREES)		/*  1 ── 2, 3  and  4 ── 5, 6 , two trees that are settled together */
#define JOBS 6
#define PARENT(id) ((id) == 2 || (id) == 3 -> 1 : ((id) > 4 -> 4 : 0))
#define ROOT(id) ((id) < 4 -> 1 : 4)
#define FINALIZERS (SET(1) | SET(4))

#elif defined(TWO_ROOTS)		/*  1  and  2 ── 3  */
#define JOBS 3
#define PARENT(id) ((id) == 3 -> 2 : 0)
#define ROOT(id) ((id) == 3 -> 2 : (id))
#define FINALIZERS SET(2)

#else
#error "name a tree"
#endif

#define SET(id) (1 << (id))
#define ALL (SET(JOBS + 1) - SET(1))

#ifndef FAN_OUT_CHILDREN			/* the jobs that a fan-out creates; FAN_OUT_PARENT is the job that fans out */
#define FAN_OUT_CHILDREN 0
#endif
#define FAN_OUT_PARENT 2
