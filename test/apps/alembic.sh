# SQLAlchemy with Alembic, which generates migrations by comparing the model with the database.

packages='python3-alembic python3-sqlalchemy python3-psycopg2'

python()
{
    owner PYTHONPATH="$dir" PYTHONDONTWRITEBYTECODE=1 /usr/bin/python3 "$@"
}

# migrate name
migrate()
{
    python -m alembic revision --autogenerate -m "$1"
    python -m alembic upgrade head
}

set_up()
{
    write model.py <<'END'
from sqlalchemy import *
from sqlalchemy.dialects.postgresql import JSONB
from sqlalchemy.orm import Session, declarative_base, relationship

Base = declarative_base()
session = Session(create_engine("postgresql://"))
post_tag = Table("post_tag", Base.metadata,     # without a key
                 Column("post", ForeignKey("post.id")), Column("tag", ForeignKey("tag.id")))

class Tag(Base):
    __tablename__ = "tag"
    id = Column(Integer, Identity(), primary_key=True)
    name = Column(Text, unique=True)

class Post(Base):
    __tablename__ = "post"
    id = Column(Integer, primary_key=True)
    state = Column(Enum("draft", "public", name="state"), server_default="draft")
    body = Column(JSONB)
    tags = relationship(Tag, secondary=post_tag)
END
    python -m alembic init migrations
    as_user sed -i 's|^sqlalchemy.url = .*|sqlalchemy.url = postgresql://|' alembic.ini
    as_user sed -i 's|^target_metadata = None|from model import Base; target_metadata = Base.metadata|' \
        migrations/env.py

    # Without the manual's filter, the first migration would drop the tables of schema raft.
    filter=$(grep -o 'include_name=[^`]*' "$top/doc/tasks/applications.md")
    as_user sed -i "s|connection=connection,|& include_schemas=True, $filter,|" migrations/env.py
    grep -q include_name migrations/env.py
    migrate posts
}

before_failover()
{
    python -c "
from model import *
tags = [Tag(name='red'), Tag(name='green')]
session.add_all(Post(body={'n': n}, tags=tags) for n in range(100))
session.commit()
for post in session.query(Post).filter(Post.id <= 10):
    post.tags.remove(tags[0])
    post.state = 'public'
session.commit()"
}

after_failover()
{
    echo '    written = Column(DateTime, server_default=func.now(), nullable=False, index=True)' >>model.py
    migrate written
    python -m alembic downgrade -1
    python -m alembic upgrade head
    python -c "
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from model import *
assert compare_metadata(MigrationContext.configure(session.connection()), Base.metadata) == []
assert [(post.body['n'], post.state, len(post.tags)) for post in session.query(Post).order_by('id')] == [
    (n, 'public', 1) if n < 10 else (n, 'draft', 2) for n in range(100)]
session.add(Post(tags=[Tag(name='blue')]))
session.delete(session.get(Post, 50))
session.commit()"
}
