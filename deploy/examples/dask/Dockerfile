FROM python:3.15-slim
RUN pip install --no-cache-dir distributed==2027.1.0
