/* Stands in for PostgreSQL's header in the model.  Our postgres.h has mul_size(). */
