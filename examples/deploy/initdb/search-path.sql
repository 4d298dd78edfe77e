-- PostgreSQL's container runs this once, when it creates the database. The default search path begins with the schema that has
-- the role's name, where your own goose would find Coppice's versions.
ALTER DATABASE coppice SET search_path = public;
